// Doctor checks 90 to 92: the connection to a webhook, its login, and its signature.
#include "sinks/webhook/doctor.h"

#include <algorithm>
#include <array>

#include "outrider/config/secrets.h"
#include "outrider/net/curl_setup.h"
#include "outrider/net/http_url.h"
#include "sinks/webhook/webhook_answer.h"

namespace outrider {
namespace {

using WebhookFacts = Result<WebhookAccess>;

constexpr std::int64_t kDoctorTimeoutMs = 10'000;
constexpr char kWrongSettings[] = "not checked: the settings are wrong (check 90)";

Outcome webhook_endpoint(const WebhookFacts& access) {
  if (!access) return failed_with_hint(access.error());
  const HttpReply reply = access->connect_call()->perform();
  if (reply.status == 0) {
    return failed_with_hint(explain_no_answer(reply, "the webhook", access->origin));
  }
  const std::string found = access->origin + " takes connections; only an event can test its path";
  const HttpUrl url = split_http_url(access->origin).value_or(HttpUrl{});
  const bool local = url.host == "localhost" || url.host == "127.0.0.1" || url.host == "[::1]";
  if (local || url.scheme == "https://") return passed(found);
  return {Verdict::warn,
          found + "; events and logins travel unencrypted",
          {FixKind::none, {}, "use https://, unless the network is trusted"}};
}

Outcome webhook_token(const WebhookFacts& access) {
  if (!access) return skipped(kWrongSettings);
  if (access->token_url.empty()) return skipped("webhook.oauth is not used");
  const Result<WebhookToken> token = read_webhook_token(access->token_call()->perform(), *access);
  return token ? passed(access->token_origin + " gives a token") : failed_with_hint(token.error());
}

Outcome webhook_signature(const WebhookFacts& access) {
  if (!access) return skipped(kWrongSettings);
  const std::size_t keys = access->signing_keys.size();
  if (keys > 0) return passed(keys == 1 ? "requests are signed" : "signed with several secrets");
  return {Verdict::warn,
          "requests are not signed",
          {FixKind::config, "webhook.secret: ${env:WEBHOOK_SECRET}",
           "make one with: echo whsec_$(openssl rand -base64 32)"}};
}

constexpr std::array kWebhookRows = {
    SinkCheck<WebhookFacts>{90, "Webhook", "endpoint", webhook_endpoint},
    SinkCheck<WebhookFacts>{91, "Webhook", "token", webhook_token},
    SinkCheck<WebhookFacts>{92, "Webhook", "signature", webhook_signature},
};

}  // namespace

std::vector<Check> list_webhook_checks() { return list_checks<WebhookFacts>(kWebhookRows); }

std::vector<Check> run_webhook_checks(WebhookConfig config) {
  config.timeout_ms = std::min(config.timeout_ms, kDoctorTimeoutMs);
  WebhookFacts access = WebhookAccess::of(config, resolve_secret);
  if (const Result<> started = start_curl(); !started) access = fail(started.error());
  return evaluate_checks<WebhookFacts>(kWebhookRows, access);
}

}  // namespace outrider
