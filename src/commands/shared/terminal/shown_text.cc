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

std::string shown_start(const std::string& text, std::size_t bytes_max) {
  std::string shown = shown_text(text);
  std::size_t size = bytes_max;
  while (size < shown.size() && is_continuation(shown[size])) ++size;
  if (size < shown.size()) shown.replace(size, shown.size(), "...");
  return shown;
}

std::string table_cell(std::string text, std::size_t width) {
  const std::size_t columns = count_characters(text);  // Of a terminal, roughly.
  if (width > 0) {
    text.append(columns + 2 > width ? 2 : width - columns, ' ');
  }
  return text;
}

}  // namespace outrider
