// Why a client has no token for OAUTHBEARER, carried by its error events.
//
// Tokens are fetched on a thread of librdkafka, which passes a failure on as text alone and calls
// each one a refused login. So the Error is packed into that text, and an outage of the token's
// source can be told from a wrong secret. Thread: any; an OidcFailures has one owner.
#pragma once

#include <librdkafka/rdkafka.h>

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "outrider/base/result.h"

namespace outrider {

inline constexpr char kNoTokenCode[] = "NO_TOKEN";

/// The client keeps the token it has, raises an error event and asks again in ten seconds.
void report_token_failure(rd_kafka_t* client, const Error& error);

std::string pack_token_failure(const Error& error);
/// Returns nullopt if the error text is not a packed token failure.
std::optional<Error> unpack_token_failure(std::string_view text);

/// Classifies the failures of librdkafka's own OIDC client. It tells of one twice, by a log line
/// with the HTTP status and by an error event without, and quotes the endpoint's answer in both.
class OidcFailures {
 public:
  /// Returns nullopt unless the configuration logs in by OIDC.
  static std::optional<OidcFailures> of(const rd_kafka_conf_t* conf);
  /// The secrets are masked in case an endpoint repeats them.
  explicit OidcFailures(std::vector<std::string> secrets);

  /// Returns true if the event was an OIDC failure, which is then re-reported and must not be
  /// logged.
  bool take(rd_kafka_t* client, rd_kafka_event_t* event);

  /// `status` is not above 0 if there was no HTTP answer.
  Error classify(std::string_view answer, int status) const;

 private:
  bool take_log_line(rd_kafka_t* client, std::string_view line);
  bool take_error(rd_kafka_t* client, std::string_view text);

  std::vector<std::string> secrets_;
  std::string logged_;  ///< The beginning of the answer in the last log line.
};

}  // namespace outrider
