#include "commands/shared/terminal/shown_text.h"

#include <algorithm>

#include "base/json.h"
#include "base/utf8.h"

namespace outrider {

std::string shown_text(const std::string& text) {
  const auto is_control = [](char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7F; };
  // U+0080 to U+009F begin with this byte; json_quoted tells them from the rest.
  const bool plain = is_utf8(text) && std::none_of(text.begin(), text.end(), is_control) &&
                     text.find('\xC2') == std::string::npos;
  if (plain) {
    return text;
  }
  const std::string quoted = json_quoted(text);
  return quoted.substr(1, quoted.size() - 2);
}

}  // namespace outrider
