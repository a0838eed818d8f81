#include "service/observe/bearer_token.h"

#include <algorithm>
#include <cstddef>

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
  // Volatile: no early end may be made of the loop.
  volatile unsigned difference = given.size() == token.size() ? 0U : 1U;
  for (std::size_t i = 0; i < given.size(); ++i) {
    const auto a = static_cast<unsigned char>(given[i]);
    const auto b = static_cast<unsigned char>(token[i % token.size()]);
    difference = difference | (static_cast<unsigned>(a) ^ static_cast<unsigned>(b));
  }
  return difference == 0;
}

bool is_bearer_token(std::string_view token) {
  return !token.empty() &&
         std::all_of(token.begin(), token.end(), [](char c) { return c > ' ' && c < '\x7F'; });
}

}  // namespace outrider
