// OauthToken: the token of a login by SASL/OAUTHBEARER, and the client that asks for it.
//
// A client asks when it has no token yet, when four fifths of the token's time are over, and ten
// seconds after a failure. It asks on its background thread, so that a command which is busy with
// something else stays logged in. A JWT says itself until when it is valid (`exp`, RFC 7519) and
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

#include "base/result.h"

namespace outrider {

inline constexpr std::chrono::minutes kOpaqueLifetime{5};

struct OauthToken {
  std::string value;
  std::string principal;
  std::int64_t expires_ms = 0;  ///< Since 1970.
};

/// Where the token comes from, unless librdkafka fetches it itself (OIDC).
struct OauthSource {
  /// Null: no such login. Called on any thread, and does not wait: it yields nothing while a token
  /// is on its way, and fails if that takes too long.
  std::function<Result<std::optional<OauthToken>>(std::int64_t now_ms)> read;
  std::map<std::string, std::string> extensions;
  std::string option = "kafka.oauth.token_file";  ///< That asks for this login.
};

/// Errors: it is empty, or its time is over.
Result<OauthToken> parse_oauth_token(std::string text, std::int64_t now_ms);

/// Gives the client a fresh token, or tells it why there is none (token_failure.h). False: neither,
/// since the token is on its way.
bool give_oauth_token(rd_kafka_t* client, const OauthSource& source);

/// Makes the client ask `source`, which must outlive it.
void set_oauth_source(rd_kafka_conf_t* conf, OauthSource* source);

}  // namespace outrider
