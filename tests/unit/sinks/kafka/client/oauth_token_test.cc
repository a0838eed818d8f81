#include "sinks/kafka/client/oauth_token.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace outrider {
namespace {

using testing::HasSubstr;
using testing::Not;

constexpr std::int64_t kNowMs = 1'700'000'000'000;

// {"alg":"none"} . {"sub":"relay","exp":1700000060} . ""
constexpr char kJwt[] = "eyJhbGciOiJub25lIn0.eyJzdWIiOiJyZWxheSIsImV4cCI6MTcwMDAwMDA2MH0.";

TEST(OauthToken, OfAJwtEndsWhenItSaysAndNamesItsSubject) {
  const auto token = parse_oauth_token(kJwt, kNowMs);
  ASSERT_TRUE(token) << token.error().message;
  EXPECT_EQ(token->value, kJwt);
  EXPECT_EQ(token->principal, "relay");
  EXPECT_EQ(token->expires_ms, kNowMs + 60'000);
}

TEST(OauthToken, OfAnotherFormCountsForAFixedTime) {
  for (const char* text : {"opaque", "a.b", "a.b.c", "x.eyJhIjp9.y", "x.bm8ganNvbg.y"}) {
    const auto token = parse_oauth_token(text, kNowMs);
    ASSERT_TRUE(token) << text;
    EXPECT_EQ(token->principal, "outrider");
    EXPECT_EQ(token->expires_ms, kNowMs + 300'000);
  }
}

TEST(OauthToken, ThatIsEmptyOrOverIsRefusedWithoutShowingIt) {
  EXPECT_FALSE(parse_oauth_token("", kNowMs));
  const auto over = parse_oauth_token(kJwt, kNowMs + 90'000);
  ASSERT_FALSE(over);
  EXPECT_EQ(over.error().kind, ErrorKind::configuration);
  EXPECT_THAT(over.error().message, HasSubstr("expired 30 s ago"));
  EXPECT_THAT(over.error().message, Not(HasSubstr("eyJ")));
}

}  // namespace
}  // namespace outrider
