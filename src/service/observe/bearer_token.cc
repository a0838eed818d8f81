#include "service/observe/bearer_token.h"

#include <openssl/crypto.h>

#include <algorithm>

#include "base/text.h"

namespace outrider {
namespace {

constexpr std::string_view kScheme = "bearer ";

bool has_scheme(std::string_view text) {
  return text.size() > kScheme.size() && to_lower(text.substr(0, kScheme.size())) == kScheme;
}

}  // namespace

bool bearer_matches(std::string_view authorization, std::string_view token) {
  if (token.empty() || !has_scheme(authorization)) {
    return false;
  }
  std::string_view given = authorization.substr(kScheme.size());
  given.remove_prefix(std::min(given.find_first_not_of(' '), given.size()));
  return given.size() == token.size() &&
         CRYPTO_memcmp(given.data(), token.data(), token.size()) == 0;
}

bool is_bearer_token(std::string_view token) {
  return !token.empty() &&
         std::all_of(token.begin(), token.end(), [](char c) { return c > ' ' && c < '\x7F'; });
}

}  // namespace outrider
