// WebhookAccess is the `webhook` section, validated and with its secrets resolved.
//
// It is built anew every second, so that a rotated secret comes into use. Errors are
// `configuration`, and quote no value. Any part of a URL may be a secret, so messages name only
// its origin.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/net/http_call.h"
#include "base/result.h"
#include "config/config.h"

namespace outrider {

inline constexpr std::size_t kWebhookAnswerBytesMax = std::size_t{64} << 10U;

using WebhookSecrets = std::function<Result<std::string>(const SecretText&)>;

struct WebhookAccess {
  static Result<WebhookAccess> of(const WebhookConfig& config, const WebhookSecrets& resolve);

  /// Returns the URL for the events of `topic`, which must pass may_name().
  std::string url_of(std::string_view topic) const;
  /// Returns false if a server could take the topic for a step out of the configured path.
  bool may_name(std::string_view topic) const;

  std::unique_ptr<HttpCall> event_call() const;
  /// Returns a call that connects to the endpoint and sends nothing.
  std::unique_ptr<HttpCall> connect_call() const;
  std::unique_ptr<HttpCall> token_call() const;

  WebhookConfig config;
  std::string url;
  std::string origin;
  bool per_topic = false;
  bool topic_in_path = false;
  std::vector<std::string> signing_keys;
  std::string headers;  ///< The lines of webhook.headers, as HttpCall::post() takes them.
  HttpTls tls;
  std::string token_url;  ///< Empty without OAuth.
  std::string token_origin;
  std::string token_headers;
  std::string token_form;
  /// Changes with any secret. It contains them all, so never log it.
  std::string version;
};

}  // namespace outrider
