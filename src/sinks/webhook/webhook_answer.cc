#include "sinks/webhook/webhook_answer.h"

#include <algorithm>
#include <utility>

#include "base/json.h"
#include "base/parse_number.h"
#include "base/text.h"
#include "base/utf8.h"

namespace outrider {
namespace {

/// The errors of RFC 6749, 5.2, and RFC 8707. Other text of an answer may quote a secret.
constexpr std::string_view kOauthErrors[] = {
    "invalid_request",        "invalid_client", "invalid_grant",  "unauthorized_client",
    "unsupported_grant_type", "invalid_scope",  "invalid_target", "access_denied"};

bool is_listed(const std::vector<std::string>& statuses, long status) {
  return std::ranges::count(statuses, std::to_string(status)) > 0;
}

bool is_overload(long status) {
  return status == 408 || status == 429 || (status >= 502 && status <= 504);
}

/// Returns the advice for a status that usually concerns the endpoint, or else null.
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

std::chrono::milliseconds asked_pause(const HttpReply& reply, const WebhookConfig& config) {
  const std::chrono::milliseconds cap(config.retry_after_max_ms);
  const auto asked = std::min(reply.retry_after, std::chrono::ceil<std::chrono::seconds>(cap));
  return std::min<std::chrono::milliseconds>(asked, cap);
}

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
  if (reply.connected) {
    if (reply.timed_out)
      error.hint = "check the receiver and its load, or raise webhook.timeout_ms";
    return error;
  }
  if (reply.network_failure.empty()) return caused_by(ErrorCause::unreachable, std::move(error));
  return unreachable(server, origin, reply.network_failure, std::move(error));
}

SendOutcome judge_webhook_reply(const HttpReply& reply, const WebhookAccess& access,
                                std::size_t events) {
  using Kind = SendOutcome::Kind;
  const WebhookConfig& config = access.config;
  const long status = reply.status;
  if (status >= 200 && status < 300) return {};
  if (status == 0) {
    SendOutcome outcome{0,
                        reply.connected ? Kind::failed : Kind::again,
                        {explain_no_answer(reply, "the webhook", access.origin)}};
    outcome.error.kind = ErrorKind::transient;
    outcome.failure = FailureClass::unanswered;
    return outcome;
  }
  // The receiver may know only some events of a batch, so that is split as after a refusal.
  const bool known = is_listed(config.delivered_statuses, status);
  if (known && events == 1 && !reply.has_retry_after) return {};
  SendOutcome outcome{0, Kind::failed, {answered(reply, "the webhook", access.origin)}};
  Rejection& error = outcome.error;
  const char* const advice = advice_for_endpoint(status);
  error.hint = "see the receiver's log; \"outrider doctor --test-event\" shows an answer";
  error.answer = start_of_answer(reply.body);
  const bool invalid = is_listed(config.dead_letter_statuses, status);
  if ((invalid && status == 413) || status == 431) error.reason = RejectReason::too_large;
  if ((invalid && config.has_own_dead_letter_statuses) || (known && !reply.has_retry_after)) {
    outcome.kind = Kind::refused;
    error.kind = ErrorKind::poison;
    return outcome;
  }
  if (advice != nullptr) error.hint = advice;
  if (status == 401) error.cause = ErrorCause::login;
  if (status == 401 || status == 403 || status == 407) error.reason = RejectReason::not_authorised;
  if (status == 429 || reply.has_retry_after) {
    outcome.kind = Kind::again;
    outcome.pause = asked_pause(reply, config);
  } else if (invalid) {
    outcome.failure = FailureClass::invalid;
  } else if (advice != nullptr) {
    outcome.failure = is_overload(status) ? FailureClass::unanswered : FailureClass::denied;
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
  if (const std::string said = body["error"].text(); std::ranges::count(kOauthErrors, said) > 0) {
    error.message += ": " + said;
  }
  error.hint = "check the options under webhook.oauth, and the provider's log";
  if (reply.status < 500 && !is_overload(reply.status) && !reply.has_retry_after)
    error.kind = ErrorKind::configuration;
  return fail(caused_by(ErrorCause::login, std::move(error)));
}

}  // namespace outrider
