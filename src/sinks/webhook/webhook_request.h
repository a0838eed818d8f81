// WebhookComposer writes the headers and the body of a request, and signs them.
//
// Whatever comes from a row is encoded, and its headers get a prefix, so that a row can neither
// break a line nor set a header of the request's own. The signature follows Standard Webhooks.
// docs/guides/sinks/webhook.md has the formats. Thread: loop. It does no I/O.
#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "core/ports/sink.h"
#include "sinks/webhook/webhook_access.h"

namespace outrider {

/// A request with more is refused unsent. Few servers take a quarter of it.
inline constexpr std::size_t kWebhookHeaderBytesMax = std::size_t{64} << 10U;

struct WebhookRequest {
  std::string headers;  ///< As HttpCall::post() takes them; empty if there is nothing to send.
  std::string_view body;
  std::shared_ptr<const void> owner;  ///< Keeps `body` alive.
};

class WebhookComposer {
 public:
  WebhookComposer();
  ~WebhookComposer();

  /// Takes one message, unless webhook.batch_events_max allows more.
  WebhookRequest compose(std::span<const MessagePtr> messages, const WebhookAccess& access,
                         WallTime now);

 private:
  struct Mac;
  std::unique_ptr<Mac> mac_;
};

}  // namespace outrider
