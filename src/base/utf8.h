// UTF-8 helpers built on utfcpp. As RFC 3629 requires, overlong forms, surrogates and code points
// above U+10FFFF count as invalid.
//
// The functions are pure and safe to call on arbitrary bytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace outrider {

/// Strips the byte order mark that Windows editors put at the start of a file.
inline std::string_view without_byte_order_mark(std::string_view text) {
  constexpr std::string_view kMark = "\xEF\xBB\xBF";
  return text.substr(text.starts_with(kMark) ? kMark.size() : 0);
}

bool is_utf8(std::string_view text);

constexpr bool is_continuation(char byte) {
  return (static_cast<unsigned char>(byte) & 0xC0U) == 0x80U;
}

/// Counts the bytes that are not continuation bytes.
std::size_t count_characters(std::string_view text);

struct Utf8Character {
  std::uint32_t code;
  std::string_view bytes;  ///< The character's UTF-8 encoding.
  std::size_t size;        ///< The number of input bytes consumed.
};

/// Decodes the first character of a non-empty text. An invalid byte reads as U+FFFD.
Utf8Character front_character(std::string_view text);

/// Appends a code point as UTF-8. A lone surrogate is accepted and takes three bytes.
void append_utf8(std::uint32_t code, std::string& out);

}  // namespace outrider
