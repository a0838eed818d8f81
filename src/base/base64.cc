#include "base/base64.h"

#include <openssl/evp.h>

#include <algorithm>
#include <cstddef>

#include "base/text.h"

namespace outrider {
namespace {

unsigned char* as_bytes(std::string& text) { return reinterpret_cast<unsigned char*>(text.data()); }

}  // namespace

// OpenSSL counts in int, which holds the base64 of PostgreSQL's largest value.
std::string base64(std::string_view bytes, Base64 alphabet) {
  std::string text((bytes.size() + 2) / 3 * 4, '\0');
  EVP_EncodeBlock(as_bytes(text), reinterpret_cast<const unsigned char*>(bytes.data()),
                  static_cast<int>(bytes.size()));
  if (alphabet == Base64::url_safe) {
    std::ranges::replace(text, '+', '-');
    std::ranges::replace(text, '/', '_');
  }
  return text;
}

std::optional<std::string> decode_base64(std::string_view text, Base64 alphabet) {
  const bool standard = alphabet == Base64::standard;
  std::string digits(text.substr(0, text.find_last_not_of(standard ? "=\r\n" : "=") + 1));
  if (standard) std::erase_if(digits, [](char c) { return c == '\r' || c == '\n'; });
  // OpenSSL would read an "=" in the middle as zero. A single leftover digit encodes no byte.
  if (!is_alnum_or(digits, standard ? "+/" : "-_") || digits.size() % 4 == 1) return std::nullopt;
  std::ranges::replace(digits, '-', '+');
  std::ranges::replace(digits, '_', '/');
  const std::size_t size = digits.size() * 3 / 4;
  digits.resize((digits.size() + 3) / 4 * 4, '=');
  std::string bytes(digits.size() / 4 * 3, '\0');
  EVP_DecodeBlock(as_bytes(bytes), as_bytes(digits), static_cast<int>(digits.size()));
  bytes.resize(size);
  return bytes;
}

std::optional<std::string> decode_base64url(std::string_view text) {
  return decode_base64(text, Base64::url_safe);
}

}  // namespace outrider
