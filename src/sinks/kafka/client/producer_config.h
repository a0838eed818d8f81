// ProducerSettings: what the operator said about Kafka, with secrets resolved, as plain data.
//
// check_producer_settings() is what check-config and create() both ask: properties that would break
// the delivery contract are refused with the reason, unknown ones with librdkafka's own text; both
// are configuration errors. Which values we set ourselves, and why, stands in the .cc.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "base/result.h"
#include "config/config.h"
#include "sinks/kafka/client/oauth_token.h"

namespace outrider {

struct ProducerSettings {
  std::string bootstrap_servers;
  std::map<std::string, std::string> properties;  ///< Passed through to librdkafka.
  OauthSource oauth;
  TopicConfig topics;
  std::int64_t created_topics_max = RouteConfig{}.topics_max;
  std::int64_t in_flight_records_max = LimitConfig{}.records_cap();
  std::int64_t in_flight_bytes_max = LimitConfig{}.bytes_cap();
  std::int64_t producers_max = KafkaConfig{}.producers_max;
  DeliveryConfig delivery;
  std::string source_name;  ///< Part of the checkpoint key and the transactional id.
  std::int64_t login_patience_ms = 10'000;  ///< Refused logins for so long at start end the relay.
};

/// librdkafka fetches the tokens. It retries an endpoint that is busy or hangs for up to a minute
/// before it tells.
bool uses_oidc(const ProducerSettings& settings);

/// The user's linger.ms. The sink applies it, since it cuts the batches; the client's own is 0.
std::optional<std::chrono::microseconds> linger_of(const ProducerSettings& settings);

/// The socket.timeout.ms of a producer after so many timeouts. The first is answered by smaller
/// batches alone, and a value that the user has set stays.
std::chrono::milliseconds request_timeout(const ProducerSettings& settings, int timeouts = 0);

/// Checks that the login and the source of its OAuth token fit together.
Result<> check_oauth(const ProducerSettings& settings);
/// Checks one entry of kafka.properties by itself.
Result<> check_user_property(const std::string& name, const std::string& value);

/// No connection is made; files named in properties (keys, certificates) are not opened.
Result<> check_producer_settings(const ProducerSettings& settings);

}  // namespace outrider
