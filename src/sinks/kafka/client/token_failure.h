// Passes the cause of a failed OAUTHBEARER token fetch through librdkafka's error events.
//
// Tokens are fetched on a librdkafka thread, which reports every failure as an authentication error
// with only a text. The Error is serialised into that text, so that an outage of the token source
// can be told from a wrong secret. Thread: any; an OidcFailures has one owner.
#pragma once

#include <librdkafka/rdkafka.h>

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace outrider {

inline constexpr char kNoTokenCode[] = "NO_TOKEN";

/// Reports a failed token fetch to librdkafka, which keeps its current token, raises an error event
/// and asks again in ten seconds.
void report_token_failure(rd_kafka_t* client, const Error& error);

std::string pack_token_failure(const Error& error);
/// Decodes the Error that pack_token_failure() put into `text`; returns nullopt if there is none.
std::optional<Error> unpack_token_failure(std::string_view text);

/// Classifies the failures of librdkafka's built-in OIDC client. Each failure arrives twice: as a
/// log line with the HTTP status, and as an error event without. Both quote the endpoint's
/// response.
class OidcFailures {
 public:
  /// Creates the failure classifier, or returns nullopt if `conf` does not use OIDC.
  static std::optional<OidcFailures> of(const rd_kafka_conf_t* conf);
  /// `secrets` are masked in error messages, in case the token endpoint echoes them.
  explicit OidcFailures(std::vector<std::string> secrets);

  /// Returns true if the event is an OIDC failure. The caller must not log such an event, because
  /// the failure is classified and raised again as a new librdkafka error event.
  bool take(rd_kafka_t* client, rd_kafka_event_t* event);

  /// Converts the token endpoint's response to an Error. `status` is <= 0 without an HTTP response.
  Error classify(std::string_view answer, int status) const;

 private:
  bool take_log_line(rd_kafka_t* client, std::string_view line);
  bool take_error(rd_kafka_t* client, std::string_view text);

  std::vector<std::string> secrets_;
  /// The start of the last logged endpoint response, to avoid reporting one failure twice.
  std::string logged_;
};

}  // namespace outrider
