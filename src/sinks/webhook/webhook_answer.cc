#include "sinks/webhook/webhook_answer.h"

#include <algorithm>
#include <utility>

#include "outrider/base/json.h"
#include "outrider/base/parse_number.h"
#include "outrider/base/text.h"
#include "outrider/base/utf8.h"

namespace outrider {
namespace {

/// Returns one line of valid UTF-8, which any database or broker takes.
std::string start_of(std::string_view answer) {
  std::string start;
  while (!answer.empty() && start.size() < kWebhookAnswerKept) {
    const Utf8Character character = front_character(answer);
    const bool control = character.code < 0x20 || (character.code >= 0x7F && character.code < 0xA0);
    start += control ? " " : character.bytes;
    answer.remove_prefix(character.size);
  }
  return std::string(trim(start, " "));
}

bool is_overload(long status) {
  return status == 408 || status == 429 || (status >= 502 && status <= 504);
}

/// Returns the advice for a status that says nothing about the event, or else null.
const char* advice_for_endpoint(long status) {
  if (status < 400) return "redirects are not followed, so put the final address into webhook.url";
  if (status == 401 || status == 403 || status == 407) {
    return "check that the receiver has the same secret, and webhook.headers or webhook.oauth";
  }
  if (status == 404 || status == 405 || status == 410) {
    return "check that the receiver takes a POST at webhook.url";
  }
  return is_overload(status) ? "check the receiver and its load, or lower webhook.requests_max"
                             : nullptr;
}

Error answered(const HttpReply& reply, const std::string& server, const std::string& origin) {
  const std::string status = std::to_string(reply.status);
  return transient(server + " at \"" + origin + "\" answered " + status, {}, "HTTP_" + status);
}

}  // namespace

Error explain_no_answer(const HttpReply& reply, const std::string& server,
                        const std::string& origin) {
  const std::string at = server + " at \"" + origin + "\"";
  if (reply.untrusted) {
    return caused_by(ErrorCause::tls,
                     {ErrorKind::configuration, "the certificate of " + at + " is not trusted",
                      "check the host's name, or name its authority in webhook.ca_file", "TLS"});
  }
  if (reply.bad_certificate) {
    return caused_by(ErrorCause::tls,
                     {ErrorKind::configuration, "the client certificate for " + at + " is unusable",
                      "check webhook.certificate_file, key_file and key_password", "TLS"});
  }
  Error error = transient("no answer from " + at + ": " + reply.body,
                          "check that it runs, its URL, and whether it wants a client certificate",
                          reply.timed_out ? "TIMEOUT" : "NO_ANSWER");
  if (reply.network_failure.empty()) return caused_by(ErrorCause::unreachable, std::move(error));
  return unreachable(server, origin, reply.network_failure, std::move(error));
}

SendOutcome judge_webhook_reply(const HttpReply& reply, const WebhookAccess& access) {
  using Kind = SendOutcome::Kind;
  if (reply.status >= 200 && reply.status < 300) return {};
  if (reply.status == 0) {
    SendOutcome outcome{0, Kind::again, {explain_no_answer(reply, "the webhook", access.origin)}};
    outcome.error.kind = ErrorKind::transient;
    return outcome;
  }
  SendOutcome outcome{0, Kind::failed, {answered(reply, "the webhook", access.origin)}};
  Rejection& error = outcome.error;
  error.hint = "see the receiver's log; the start of its answer is kept only in a dead letter";
  error.answer = start_of(reply.body);
  if (std::ranges::count(access.config.dead_letter_statuses, std::to_string(reply.status)) > 0) {
    outcome.kind = Kind::refused;
    error.kind = ErrorKind::poison;
    if (reply.status == 413) error.reason = RejectReason::too_large;
  } else if (const char* const advice = advice_for_endpoint(reply.status)) {
    outcome.kind = Kind::again;
    error.hint = advice;
    if (reply.status == 401) error.cause = ErrorCause::login;
    const std::chrono::milliseconds cap(access.config.retry_after_max_ms);
    const auto asked = std::min(reply.retry_after, std::chrono::ceil<std::chrono::seconds>(cap));
    outcome.pause = std::min<std::chrono::milliseconds>(asked, cap);
  }
  return outcome;
}

Result<WebhookToken> read_webhook_token(const HttpReply& reply, const WebhookAccess& access) {
  const std::string server = "the token endpoint";
  if (reply.status == 0) return fail(explain_no_answer(reply, server, access.token_origin));
  const JsonDom body = JsonDom::parse(reply.body).value_or(JsonDom{});
  WebhookToken token{body["access_token"].text(), {}};
  if (reply.status / 100 == 2 && !token.text.empty() && is_header_text(token.text)) {
    // Some providers write the number as a string.
    const std::int32_t seconds = parse_number<std::int32_t>(body["expires_in"].text()).value_or(0);
    if (seconds > 0) token.lifetime = std::chrono::seconds(seconds);
    return token;
  }
  Error error = answered(reply, server, access.token_origin);
  error.message += " and gave no token";
  error.hint = "check the options under webhook.oauth, and the provider's log";
  if (reply.status < 500 && !is_overload(reply.status)) error.kind = ErrorKind::configuration;
  return fail(caused_by(ErrorCause::login, std::move(error)));
}

}  // namespace outrider
