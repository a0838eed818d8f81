#include "base/hex.h"

#include <cstddef>
#include <random>

namespace outrider {
namespace {

constexpr std::string_view kLowerHex = "0123456789abcdef";

}  // namespace

std::string to_hex(std::string_view bytes) {
  std::string text;
  text.reserve(2 * bytes.size());
  for (const char c : bytes) {
    const auto byte = static_cast<unsigned char>(c);
    text += kLowerHex[byte >> 4U];
    text += kLowerHex[byte & 15U];
  }
  return text;
}

std::string from_hex(std::string_view digits) {
  std::string bytes(digits.size() / 2, '\0');
  for (std::size_t i = 0; i < bytes.size(); ++i) {
    const std::size_t high = kLowerHex.find(digits[2 * i]);
    const std::size_t low = kLowerHex.find(digits[2 * i + 1]);
    bytes[i] = static_cast<char>((high << 4U | low) & 0xFFU);
  }
  return bytes;
}

std::string random_hex(std::size_t bytes) {
  std::random_device random;
  std::string drawn(bytes, '\0');
  for (char& each : drawn) each = static_cast<char>(random());
  return to_hex(drawn);
}

}  // namespace outrider
