// Bearer tokens of HTTP requests: who knows the secret may ask (RFC 6750).
//
// Pure functions. The time of the comparison does not depend on the token's characters, so that
// nobody can feel their way to it. Thread: any. The token is never logged.
#pragma once

#include <string_view>

namespace outrider {

/// Whether a header Authorization says "Bearer" and this token. An empty token matches nothing.
bool bearer_matches(std::string_view authorization, std::string_view token);

/// Whether a header can carry it: printable ASCII without blanks, at least one character.
bool is_bearer_token(std::string_view token);

}  // namespace outrider
