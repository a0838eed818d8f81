#include "service/observe/text_escape.h"

#include "base/json.h"
#include "base/utf8.h"

namespace outrider {
namespace {

constexpr std::string_view kEllipsis = "\xE2\x80\xA6";

/// `text` without the bytes over the limit; never cuts inside a character.
std::string_view cut(std::string_view text, std::size_t bytes_max) {
  if (text.size() <= bytes_max) {
    return text;
  }
  std::size_t end = bytes_max;
  for (int back = 0; back < 3 && end > 0 && is_continuation(text[end]); ++back) {
    --end;
  }
  return text.substr(0, end);
}

}  // namespace

void append_escaped(std::string& out, std::string_view text, EscapeStyle style,
                    std::size_t bytes_max) {
  const std::string_view kept = cut(text, bytes_max);
  const char* short_forms = style == EscapeStyle::quoted ? "\"\\\n\r\t" : "\n\r\t";
  append_json_escaped(out, kept, {.short_forms = short_forms, .line_separators = true});
  if (kept.size() < text.size()) {
    out += kEllipsis;
  }
}

std::string valid_utf8(std::string_view text, std::size_t bytes_max) {
  std::string result;
  for (text = cut(text, bytes_max); !text.empty();) {
    const Utf8Character next = front_character(text);
    result += next.bytes;
    text.remove_prefix(next.size);
  }
  return result;
}

}  // namespace outrider
