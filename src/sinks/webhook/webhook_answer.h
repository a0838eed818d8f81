// Decides what the answers of a webhook endpoint and of its token endpoint mean.
//
// An answer's text may quote a payload or a secret, so it goes only into Rejection::answer. Pure.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>

#include "sinks/keyed/transport.h"
#include "sinks/webhook/webhook_access.h"

namespace outrider {

/// Returns the reply's Retry-After, up to webhook.retry_after_max_ms.
std::chrono::milliseconds asked_pause(const HttpReply& reply, const WebhookConfig& config);

/// Explains a reply without a status. Untrusted or unusable certificates give a `configuration`
/// error, and all else a transient one.
Error explain_no_answer(const HttpReply& reply, const std::string& server,
                        const std::string& origin);

/// Returns the outcome of a request with so many events, without its ticket.
SendOutcome judge_webhook_reply(const HttpReply& reply, const WebhookAccess& access,
                                std::size_t events = 1);

struct WebhookToken {
  std::string text;
  std::optional<std::chrono::seconds> lifetime;
};

/// A refused login is a `configuration` error.
Result<WebhookToken> read_webhook_token(const HttpReply& reply, const WebhookAccess& access);

}  // namespace outrider
