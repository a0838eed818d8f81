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

/// How much of an answer a dead letter gets.
inline constexpr std::size_t kWebhookAnswerKept = 500;

/// Explains a reply without a status. Untrusted or unusable certificates give a `configuration`
/// error, and all else a transient one.
Error explain_no_answer(const HttpReply& reply, const std::string& server,
                        const std::string& origin);

/// Returns the outcome of a request with events, without its ticket.
SendOutcome judge_webhook_reply(const HttpReply& reply, const WebhookAccess& access);

struct WebhookToken {
  std::string text;
  std::optional<std::chrono::seconds> lifetime;
};

/// A refused login is a `configuration` error.
Result<WebhookToken> read_webhook_token(const HttpReply& reply, const WebhookAccess& access);

}  // namespace outrider
