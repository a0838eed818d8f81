#include "sinks/kafka/client/token_failure.h"

#include <gmock/gmock.h>

#include <chrono>

#include "sinks/kafka/client/errors.h"
#include "sinks/kafka/client/link_watch.h"

namespace outrider {
namespace {

TEST(TokenFailure, SurvivesTheTripThroughAnErrorEventHoweverItIsCut) {
  const std::string text = "Failed: " + pack_token_failure({ErrorKind::transient, "a", "b", ""});
  const Error error = connection_error(RD_KAFKA_RESP_ERR__AUTHENTICATION, text);
  EXPECT_EQ(error.kind, ErrorKind::transient);
  EXPECT_EQ(describe(error), "a (NO_TOKEN); hint: b");
  for (std::size_t size = 0; size < text.size(); ++size) {
    const std::optional<Error> cut = unpack_token_failure(text.substr(0, size));
    EXPECT_THAT(cut.value_or(Error{}).message, ::testing::AnyOf("", "a"));
  }
}

TEST(TokenFailure, OnlyARefusalOfTheClientIsAWrongSetting) {
  const OidcFailures oidc({"hunter2"});
  for (const int status : {-1, 0, 200, 408, 429, 500, 503}) {
    EXPECT_EQ(oidc.classify("no", status).kind, ErrorKind::transient) << status;
  }
  for (const int status : {400, 401, 403, 404}) {
    EXPECT_EQ(oidc.classify("no", status).kind, ErrorKind::configuration) << status;
  }
  EXPECT_EQ(oidc.classify("SSL certificate problem", -1).kind, ErrorKind::configuration);
  EXPECT_THAT(oidc.classify("bad\nsecret hunter2", 401).message,
              ::testing::EndsWith("HTTP 401: bad secret ***"));
}

class TokenOutage : public ::testing::Test {
 protected:
  static MonoTime at(int seconds) { return MonoTime{} + std::chrono::seconds(seconds); }
  void source_fails(int seconds) {
    link_.take_client_error(RD_KAFKA_RESP_ERR__AUTHENTICATION,
                            pack_token_failure({ErrorKind::transient, "source down", "", ""}),
                            at(seconds));
  }
  void broker_refuses(int seconds) {
    link_.take_client_error(RD_KAFKA_RESP_ERR__AUTHENTICATION, "invalid_token", at(seconds));
    link_.take_client_error(RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN, "1/1 down", at(seconds));
  }
  bool refused(int seconds) const {
    return link_.refused(std::chrono::seconds(10), at(seconds)).has_value();
  }

  LinkWatch link_{[](LogLevel, const auto&) {}};
};

TEST_F(TokenOutage, IsNoTroubleUntilTheOldTokenIsRefusedAndThenAWait) {
  link_.note_life();
  source_fails(0);
  EXPECT_FALSE(link_.trouble(at(5)));
  broker_refuses(5);
  EXPECT_THAT(describe(link_.trouble(at(30))), ::testing::HasSubstr("source down"));
  EXPECT_FALSE(refused(30));
  link_.note_life();
  EXPECT_FALSE(link_.trouble(at(31)));
  broker_refuses(32);  // The answer came on a connection that was still logged in.
  EXPECT_THAT(describe(link_.trouble(at(50))), ::testing::HasSubstr("source down"));
}

TEST_F(TokenOutage, AtTheStartDoesNotHideThatTheTokenWhichCameIsRefused) {
  source_fails(0);
  EXPECT_THAT(describe(link_.trouble(at(20))), ::testing::HasSubstr("source down"));
  EXPECT_FALSE(refused(20));
  broker_refuses(20);
  EXPECT_THAT(describe(link_.trouble(at(30))), ::testing::HasSubstr("invalid_token"));
  EXPECT_TRUE(refused(30));
}

}  // namespace
}  // namespace outrider
