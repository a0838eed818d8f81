#include "base/base64.h"

#include <algorithm>
#include <cstddef>

namespace outrider {
namespace {

constexpr std::string_view kStandardDigits =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
constexpr std::string_view kUrlSafeDigits =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

}  // namespace

std::string base64(std::string_view bytes, Base64 alphabet) {
  const std::string_view digits = alphabet == Base64::standard ? kStandardDigits : kUrlSafeDigits;
  std::string text;
  text.reserve((bytes.size() + 2) / 3 * 4);
  for (std::size_t i = 0; i < bytes.size(); i += 3) {
    const std::size_t count = std::min<std::size_t>(3, bytes.size() - i);
    std::uint32_t group = 0;
    for (std::size_t j = 0; j < 3; ++j) {
      group = group << 8U | (j < count ? static_cast<unsigned char>(bytes[i + j]) : 0U);
    }
    for (std::size_t j = 0; j < 4; ++j) {
      text += j > count ? '=' : digits[group >> (18 - 6 * j) & 63U];
    }
  }
  return text;
}

std::optional<std::string> decode_base64(std::string_view text, Base64 alphabet) {
  const bool standard = alphabet == Base64::standard;
  const std::string_view digits = standard ? kStandardDigits : kUrlSafeDigits;
  text = text.substr(0, text.find_last_not_of(standard ? "=\r\n" : "=") + 1);
  std::string bytes;
  bytes.reserve(text.size() / 4 * 3 + 2);
  std::uint32_t bits = 0;
  int count = 0;
  for (const char c : text) {
    if (standard && (c == '\n' || c == '\r')) continue;
    const std::size_t digit = digits.find(c);
    if (digit == std::string_view::npos) return std::nullopt;
    bits = (bits << 6 | static_cast<std::uint32_t>(digit)) & 0xFFFF;
    count += 6;
    if (count >= 8) {
      count -= 8;
      bytes += static_cast<char>(bits >> count & 0xFF);
    }
  }
  if (count == 6) return std::nullopt;  // A single leftover base64 digit cannot encode a byte.
  return bytes;
}

std::optional<std::string> decode_base64url(std::string_view text) {
  return decode_base64(text, Base64::url_safe);
}

}  // namespace outrider
