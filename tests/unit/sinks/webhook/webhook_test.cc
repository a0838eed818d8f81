#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "config/secrets.h"
#include "sinks/webhook/webhook_answer.h"
#include "sinks/webhook/webhook_login.h"
#include "sinks/webhook/webhook_request.h"

namespace outrider {
namespace {

using namespace std::chrono_literals;
using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;
using Kind = SendOutcome::Kind;

constexpr char kSecret[] = "whsec_AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=";

WebhookConfig hook_at(std::string url = "https://h/in/${topic}") {
  WebhookConfig config;
  config.url.raw = std::move(url);
  return config;
}

WebhookAccess access_of(const WebhookConfig& config) {
  return WebhookAccess::of(config, resolve_secret).value();
}

std::string fault_of(const WebhookConfig& config) {
  const Result<WebhookAccess> access = WebhookAccess::of(config, resolve_secret);
  return access ? "" : describe(access.error());
}

MessagePtr event(std::optional<std::string_view> value, std::vector<RecordHeader> headers = {},
                 std::string identity = "i") {
  Record record;
  record.topic = "t";
  record.value = value;
  record.headers = std::move(headers);
  return make_message(record, std::move(identity));
}

WebhookRequest request_of(const WebhookConfig& config, const std::vector<MessagePtr>& messages) {
  return WebhookComposer().compose(messages, access_of(config), WallTime(1'767'225'600s));
}

TEST(WebhookAccess, TheTopicCannotStandWhereItWouldChooseTheServer) {
  for (const char* url :
       {"https://${topic}/", "https://h${topic}", "https://h.${topic}/", "https://h:${topic}/",
        "https://${topic}@h/", "${topic}://h/", "https://a@b@h/", "https://h/#x", "https://h/a b",
        "ftp://h/", "h/path", "https://", "https://h\\@g/"}) {
    EXPECT_THAT(fault_of(hook_at(url)), HasSubstr("webhook.url is not")) << url;
  }
  const WebhookAccess access = access_of(hook_at("http://u:p@[::1]:80?t=${topic}"));
  EXPECT_EQ(access.origin, "http://[::1]:80");
  EXPECT_EQ(access.url_of("a&b=/.."), "http://u:p@[::1]:80?t=a%26b%3D%2F..");
  EXPECT_TRUE(access.may_name(".."));
}

TEST(WebhookAccess, ATopicCannotLeaveThePath) {
  const WebhookAccess access = access_of(hook_at());
  for (const char* topic : {".", "..", "../a", "a/..", "a\\..\\b", "..;x"}) {
    EXPECT_FALSE(access.may_name(topic)) << topic;
  }
  for (const char* topic : {"a.b", "a..b", "...", ".a/b.", "%2e%2e"}) {
    EXPECT_TRUE(access.may_name(topic)) << topic;
  }
}

TEST(WebhookAccess, RefusesABadSecretWithoutQuotingIt) {
  WebhookConfig config = hook_at();
  for (const std::string& secret : std::vector<std::string>{
           "whsec_c2hvcnQ=", "whsec_!", " ", std::string(90, 'A'), kSecret + std::string(",x")}) {
    config.secret.raw = secret;
    EXPECT_THAT(fault_of(config), AllOf(HasSubstr("webhook.secret"), Not(HasSubstr("c2hv"))));
  }
}

TEST(WebhookAccess, NoPrefixLetsARowNameAHeaderOfTheRequest) {
  WebhookConfig config = hook_at();
  config.headers = {{"X-Api-Key", {"k"}}};
  for (const char* prefix : {"", "Auth", "x-", "webhook-", "outrider-", "a: b"}) {
    config.header_prefix = prefix;
    EXPECT_THAT(fault_of(config), HasSubstr("header_prefix")) << prefix;
  }
  config.header_prefix = "X-DEBEZIUM-";
  EXPECT_EQ(fault_of(config), "");
  config.headers = {{"X", {"a\nb"}}};
  EXPECT_THAT(fault_of(config), HasSubstr("not a valid HTTP header"));
  config.headers = {{"Content-Length", {"1"}}};
  EXPECT_THAT(fault_of(config), HasSubstr("sets itself"));
}

TEST(WebhookAccess, TheClientsSecretIsFormEncoded) {
  WebhookConfig config = hook_at();
  config.oauth = {{"https://idp/t"}, {"a:b"}, {"c+d"}, "x y", false, {{"audience", {"&"}}}};
  EXPECT_EQ(access_of(config).token_form, "grant_type=client_credentials&scope=x%20y&audience=%26");
  EXPECT_THAT(access_of(config).token_headers, HasSubstr("Basic YSUzQWI6YyUyQmQ=\n"));
  config.oauth.secret_in_form = true;
  EXPECT_THAT(access_of(config).token_form, HasSubstr("&client_id=a%3Ab&client_secret=c%2Bd"));
  EXPECT_THAT(access_of(config).token_headers, Not(HasSubstr("Authorization")));
}

// The signature was computed with the Python library of Standard Webhooks.
TEST(WebhookRequest, HasOneSignatureForEachSecret) {
  WebhookConfig config = hook_at();
  config.secret.raw = std::string(kSecret) + ", " + kSecret;
  const std::string signature = " v1,y9AidEhz8XvtYqOGM/xWwiUEdayJ/GmnCCoqdvp5M6A=";
  EXPECT_THAT(
      request_of(config, {event(R"({"total":4990})", {}, "0b9f6c1e-5d2a-4c7b-9e31-7a8d4f2b6c10")})
          .headers,
      HasSubstr("\nwebhook-timestamp: 1767225600\nwebhook-signature:" + signature + signature));
}

TEST(WebhookRequest, ABatchEmbedsOnlyJson) {
  WebhookConfig config = hook_at();
  config.batch_events_max = 10;
  const std::string start = R"({"webhook_id":"i","id":"","type":"","topic":"t","key":null,)";
  const std::string_view zero("1\0x", 3);
  EXPECT_EQ(request_of(config, {event("1.50", {{"n", {}}}), event(zero), event({})}).body,
            "[" + start + R"("headers":{"n":null},"payload":1.50},)" + start +
                R"("headers":{},"payload_base64":"MQB4"},)" + start + R"("headers":{}}])");
}

TEST(WebhookRequest, DebeziumsFormatHasTheFirstHeadersAndNoTombstones) {
  WebhookConfig config = hook_at();
  config.format = WebhookFormat::debezium;
  config.header_prefix = "X-DEBEZIUM-";
  config.base64_headers = true;
  EXPECT_EQ(request_of(config, {event({})}).headers, "");
  config.batch_events_max = 10;
  const WebhookRequest request = request_of(
      config, {event({}, {{"id", "0"}}), event("1", {{"id", "\"a\""}}), event("2", {{"id", "b"}})});
  EXPECT_EQ(request.body, "[1,2]");
  EXPECT_THAT(request.headers,
              AllOf(::testing::StartsWith("X-DEBEZIUM-ID: ImEi\nContent-Type: application/"),
                    Not(HasSubstr("outrider"))));
}

TEST(WebhookRequest, ALargeBodyDoesNotWaitForTheServersConsent) {
  const std::string body(2'000'000, 'x');
  EXPECT_THAT(request_of(hook_at(), {event(body)}).headers, HasSubstr("Expect:\n"));
}

TEST(WebhookAnswer, OnlyTheListedStatusesRefuseAnEvent) {
  WebhookAccess access = access_of(hook_at());
  const auto expect = [&access](Kind kind, std::initializer_list<long> statuses) {
    for (const long status : statuses) {
      EXPECT_EQ(judge_webhook_reply({status, ""}, access).kind, kind) << status;
    }
  };
  expect(Kind::delivered, {200, 202, 204, 299});
  expect(Kind::again, {0, 429});
  expect(Kind::failed, {301, 400, 401, 404, 409, 500, 503, 999});
  access.config.dead_letter_statuses = {"404"};
  access.config.has_own_dead_letter_statuses = true;
  expect(Kind::refused, {404});
  expect(Kind::failed, {400});
}

TEST(WebhookAnswer, AStatusSaysOnlyWhatMayFollowFromAFault) {
  const WebhookAccess access = access_of(hook_at());
  const auto expect = [&access](FailureClass failure, std::initializer_list<long> statuses) {
    for (const long status : statuses) {
      HttpReply reply{.status = status, .body = "", .connected = true};
      EXPECT_EQ(judge_webhook_reply(reply, access).kind, Kind::failed) << status;
      EXPECT_EQ(judge_webhook_reply(reply, access).failure, failure) << status;
      reply.has_retry_after = true;
      EXPECT_TRUE(status == 0 || judge_webhook_reply(reply, access).kind == Kind::again) << status;
    }
  };
  expect(FailureClass::invalid, {400, 413, 415, 422});
  expect(FailureClass::denied, {301, 304, 308, 401, 403, 404, 405, 407, 410});
  expect(FailureClass::unanswered, {0, 408, 502, 503, 504});
  expect(FailureClass::error, {409, 431, 500, 501, 999});
}

TEST(WebhookAnswer, ADeliveredStatusSettlesOnlyASingleEvent) {
  WebhookAccess access = access_of(hook_at());
  access.config.delivered_statuses = {"409"};
  EXPECT_EQ(judge_webhook_reply({409, ""}, access, 1).kind, Kind::delivered);
  EXPECT_EQ(judge_webhook_reply({409, ""}, access, 2).kind, Kind::refused);
}

TEST(WebhookAnswer, ATokenMustFitIntoAHeader) {
  const WebhookAccess access = access_of(hook_at());
  const auto read = [&access](long status, std::string body) {
    return read_webhook_token({status, std::move(body)}, access);
  };
  EXPECT_EQ(read(200, R"({"access_token":"t","expires_in":"60"})")->lifetime, 60s);
  EXPECT_EQ(read(200, R"({"access_token":"t"})")->lifetime, std::nullopt);
  EXPECT_FALSE(read(200, R"({"access_token":"t\r\nX: 1"})"));
  EXPECT_EQ(read(400, "").error().kind, ErrorKind::configuration);
  EXPECT_EQ(read(429, "").error().kind, ErrorKind::transient);
}

TEST(WebhookLogin, ATokenOutlivesAFailedRenewalButNotItsLifetime) {
  const MonoTime start(1h);
  WebhookLogin login;
  login.renew();
  ASSERT_TRUE(login.advance(start));
  login.take(WebhookToken{"t", 100s}, start);
  EXPECT_FALSE(login.advance(start + 74s));
  ASSERT_TRUE(login.advance(start + 75s));
  login.take(fail(transient("down")), start + 75s);
  EXPECT_EQ(login.header(), "Authorization: Bearer t\n");
  EXPECT_FALSE(login.trouble());
  EXPECT_TRUE(login.advance(start + 100s));
  EXPECT_EQ(login.header(), "");
  EXPECT_TRUE(login.trouble());
}

TEST(WebhookLogin, RefusalsRenewItOnlyNowAndThen) {
  const MonoTime start(1h);
  WebhookLogin login;
  login.take(WebhookToken{"first", {}}, start);
  login.refused(start);
  ASSERT_TRUE(login.advance(start));
  login.take(WebhookToken{"second", {}}, start);
  login.refused(start + 9s);
  EXPECT_FALSE(login.advance(start + 9s));
  login.refused(start + WebhookLogin::kRefusalsApart);
  EXPECT_TRUE(login.advance(start + WebhookLogin::kRefusalsApart));
}

}  // namespace
}  // namespace outrider
