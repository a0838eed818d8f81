// The settings and capabilities of the webhook sink.
//
// The initialisers are the options' defaults. Other code gets this header through config.h.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "config/secret_text.h"
#include "config/sink_info.h"

namespace outrider {

/// debezium: the requests of Debezium Server's sink `http`. They have only the record's headers, in
/// upper case; a batch is an array of payloads, and a tombstone is not sent.
enum class WebhookFormat : std::uint8_t { native, debezium };

/// OAuth 2's client credentials grant.
struct WebhookOauthConfig {
  SecretText token_url;  ///< If empty, there is no such login.
  SecretText client_id;
  SecretText client_secret;
  std::string scope;
  bool secret_in_form = false;  ///< Otherwise id and secret go by Basic authentication.
  std::map<std::string, SecretText> parameters;
};

struct WebhookConfig {
  static constexpr SinkWords kWords{
      .section = "webhook", .name = "the webhook", .destinations = "endpoints"};
  static constexpr SinkCapabilities kCapabilities{.deduplicates = true};

  SecretText url;     ///< Its path and query may contain ${topic}.
  SecretText secret;  ///< Signing secrets, separated by commas or white space.
  std::map<std::string, SecretText> headers;
  std::string ca_file;  ///< If empty, the system's CA certificates are used.
  std::string certificate_file;
  std::string key_file;
  SecretText key_password;
  std::int64_t requests_max = 32;
  std::int64_t rate_max = 0;  ///< Requests a second; 0 is no limit.
  std::int64_t timeout_ms = 30'000;
  std::int64_t batch_events_max = 1;  ///< With 1, the body is the payload itself.
  std::int64_t batch_bytes_max = 256 * 1024;
  std::vector<std::string> dead_letter_statuses = {"400", "413", "415", "422"};
  /// Not an option: the user has set dead_letter_statuses, so they are always believed.
  bool has_own_dead_letter_statuses = false;
  std::vector<std::string> delivered_statuses;
  std::int64_t patience_ms = 30'000;
  std::int64_t retry_after_max_ms = 600'000;
  std::string content_type = "application/json";
  std::string header_prefix = "outrider-header-";
  bool base64_headers = false;
  bool sends_baggage = false;  ///< Not an option: it follows outbox.baggage.
  WebhookFormat format = WebhookFormat::native;
  WebhookOauthConfig oauth;
};

}  // namespace outrider
