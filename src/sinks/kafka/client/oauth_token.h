// OauthToken: the token of a login by SASL/OAUTHBEARER, and the client that asks for it.
//
// A client asks by an event of its main queue when it has no token yet, when four fifths of the
// token's time are over, and ten seconds after a failure. The token is read from where the settings
// say, a local file: nothing waits. A JWT says itself until when it is valid (`exp`, RFC 7519) and
// whose it is (`sub`); any other token counts for kOpaqueLifetime. Errors never show the token.
#pragma once

#include <librdkafka/rdkafka.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "outrider/base/result.h"

namespace outrider {

inline constexpr std::chrono::minutes kOpaqueLifetime{5};

/// Where the token comes from.
struct OauthSource {
  std::function<Result<std::string>()> read;  ///< Null: no login by token.
  std::map<std::string, std::string> extensions;
};

struct OauthToken {
  std::string value;
  std::string principal;
  std::int64_t expires_ms = 0;  ///< Since 1970.
};

/// Errors: it is empty, or its time is over.
Result<OauthToken> parse_oauth_token(std::string text, std::int64_t now_ms);

/// Give the client a fresh token, or tell it that there is none: it then says so by an error event
/// and asks again. Returns why there is none.
std::optional<Error> give_oauth_token(rd_kafka_t* client, const OauthSource& source);

}  // namespace outrider
