// parse_number: a text that is wholly one decimal number, or nothing.
//
// For settings and answers of other programs; no sign but "-", no blanks, no overflow. Pure.
#pragma once

#include <charconv>
#include <cstdint>
#include <optional>
#include <string_view>
#include <system_error>

namespace outrider {

template <typename T = std::int64_t>
std::optional<T> parse_number(std::string_view text) {
  T number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc{} || end != text.data() + text.size()) return std::nullopt;
  return number;
}

/// For the C strings of a library, where null means that there is none.
template <typename T = std::int64_t>
std::optional<T> parse_number(const char* text) {
  return text == nullptr ? std::nullopt : parse_number<T>(std::string_view(text));
}

/// The same for hexadecimal digits of either case, at most eight of them.
inline std::optional<std::uint32_t> parse_hex(std::string_view text) {
  std::uint32_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, 16);
  if (error != std::errc{} || end != text.data() + text.size() || text.size() > 8)
    return std::nullopt;
  return number;
}

}  // namespace outrider
