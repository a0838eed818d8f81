#include "base/utf8.h"

#include <utf8.h>

#include <algorithm>
#include <iterator>

namespace outrider {

bool is_utf8(std::string_view text) { return utf8::is_valid(text.begin(), text.end()); }

std::size_t count_characters(std::string_view text) {
  return text.size() - static_cast<std::size_t>(std::ranges::count_if(text, is_continuation));
}

Utf8Character front_character(std::string_view text) {
  const std::string_view longest = text.substr(0, 4);
  if (utf8::find_invalid(longest.begin(), longest.end()) == longest.begin()) {
    return {0xFFFD, "\xEF\xBF\xBD", 1};
  }
  const char* end = text.data();
  const std::uint32_t code = utf8::unchecked::next(end);
  const std::string_view bytes(text.data(), end);
  return {code, bytes, bytes.size()};
}

void append_utf8(std::uint32_t code, std::string& out) {
  utf8::unchecked::append(code, std::back_inserter(out));
}

}  // namespace outrider
