// Doctor checks 90 to 92 and 97: the connection to a webhook, its login, its signature, and a test
// event.
#include "sinks/webhook/doctor.h"

#include <algorithm>
#include <array>

#include "base/hex.h"
#include "base/net/curl_setup.h"
#include "base/net/http_url.h"
#include "config/secrets.h"
#include "sinks/webhook/webhook_answer.h"
#include "sinks/webhook/webhook_request.h"

namespace outrider {
namespace {

using WebhookFacts = Result<WebhookAccess>;

constexpr std::int64_t kDoctorTimeoutMs = 10'000;
constexpr char kTestEventType[] = "outrider.test";
constexpr char kWrongSettings[] = "not checked: the settings are wrong (check 90)";

Outcome webhook_endpoint(const WebhookFacts& access) {
  if (!access) return failed_with_hint(access.error());
  const HttpReply reply = access->connect_call()->perform();
  if (reply.status == 0) {
    return failed_with_hint(explain_no_answer(reply, "the webhook", access->origin));
  }
  const std::string found = access->origin + " takes connections; --test-event also tests its path";
  const HttpUrl url = split_http_url(access->origin).value_or(HttpUrl{});
  const bool local = url.host == "localhost" || url.host == "127.0.0.1" || url.host == "[::1]";
  if (local || url.scheme == "https") return passed(found);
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

MessagePtr test_event(std::string_view topic) {
  // Receivers often parse the id as a UUID.
  const std::string id = random_hex(4) + "-0000-4000-8000-" + random_hex(6);
  Record record;
  record.topic = topic;
  record.key = kTestEventType;
  record.value = R"({"type":"outrider.test"})";
  record.headers = {{"id", id}};
  return make_message(record, random_hex(32), {{"", id, kTestEventType, kTestEventType}});
}

Outcome post_test_event(const WebhookFacts& access, const SinkQuestion& question) {
  if (!question.test_event) return skipped("not asked for; --test-event posts one");
  if (!access) return skipped(kWrongSettings);
  const std::vector<std::string>& topics = question.event_topics;
  const std::string topic = topics.empty() ? kTestEventType : topics.front();
  if (!access->may_name(topic))
    return skipped("the topic would lead out of the path of webhook.url");
  const MessagePtr event = test_event(topic);
  WebhookRequest request =
      WebhookComposer().compose({&event, 1}, *access, SystemClock().now().wall);
  if (!access->token_url.empty()) {
    const Result<WebhookToken> token = read_webhook_token(access->token_call()->perform(), *access);
    if (!token) return skipped("not checked: there is no token (check 91)");
    request.headers += "Authorization: Bearer " + token->text + "\n";
  }
  const std::unique_ptr<HttpCall> call = access->event_call();
  call->set_url(access->url_of(topic));
  call->post(std::move(request.headers), request.body, request.owner);
  const HttpReply reply = call->perform();
  SendOutcome outcome = judge_webhook_reply(reply, *access);
  if (reply.status == 0) return failed_with_hint(outcome.error);
  const std::string answer = start_of_answer(reply.body);
  const std::string found = access->origin + " answered " + std::to_string(reply.status) +
                            " to a test event for topic \"" + topic + "\"" +
                            (answer.empty() ? "" : ": " + answer);
  if (outcome.kind == SendOutcome::Kind::delivered) return passed(found);
  return {Verdict::fail,
          found,
          {FixKind::none,
           {},
           "check webhook.url, the secret and the login; --topic chooses the topic, and a receiver "
           "may also refuse the type outrider.test"}};
}

Check test_event_check(Outcome outcome) {
  return {97, "Webhook", "test event", std::move(outcome)};
}

constexpr std::array kWebhookRows = {
    SinkCheck<WebhookFacts>{90, "Webhook", "endpoint", webhook_endpoint},
    SinkCheck<WebhookFacts>{91, "Webhook", "token", webhook_token},
    SinkCheck<WebhookFacts>{92, "Webhook", "signature", webhook_signature},
};

}  // namespace

std::vector<Check> list_webhook_checks() {
  std::vector<Check> checks = list_checks<WebhookFacts>(kWebhookRows);
  checks.push_back(test_event_check({}));
  return checks;
}

std::vector<Check> run_webhook_checks(const SinkQuestion& question) {
  WebhookConfig config = question.pipeline.webhook;
  config.timeout_ms = std::min(config.timeout_ms, kDoctorTimeoutMs);
  WebhookFacts access = WebhookAccess::of(config, resolve_secret);
  if (const Result<> started = start_curl(); !started) access = fail(started.error());
  std::vector<Check> checks = evaluate_checks<WebhookFacts>(kWebhookRows, access);
  checks.push_back(test_event_check(post_test_event(access, question)));
  return checks;
}

}  // namespace outrider
