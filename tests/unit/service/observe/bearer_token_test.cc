#include "service/observe/bearer_token.h"

#include <gtest/gtest.h>

#include <string>

namespace outrider {
namespace {

TEST(BearerToken, MatchesTheTokenAndNothingElse) {
  EXPECT_TRUE(bearer_matches("Bearer s3cret", "s3cret"));
  EXPECT_TRUE(bearer_matches("bearer s3cret", "s3cret")) << "RFC 9110: schemes know no case";
  EXPECT_TRUE(bearer_matches("BEARER   s3cret", "s3cret"));
  for (const char* bad : {"", "s3cret", "Bearer", "Bearer ", "Bearer  ", "Bearer s3cre",
                          "Bearer s3cret2", "Bearer s3creT", "Bearer s3crets3cret", "Basic s3cret",
                          "Bearers3cret", "Bearer s3cret ", "Bearer S3CRET", "xBearer s3cret"}) {
    EXPECT_FALSE(bearer_matches(bad, "s3cret")) << bad;
  }
}

TEST(BearerToken, NoTokenMatchesNothing) {
  EXPECT_FALSE(bearer_matches("", ""));
  EXPECT_FALSE(bearer_matches("Bearer ", ""));
  EXPECT_FALSE(bearer_matches("Bearer x", ""));
}

TEST(BearerToken, EveryByteCounts) {
  const std::string token = "0123456789abcdef";
  for (std::size_t i = 0; i < token.size(); ++i) {
    std::string other = token;
    other[i] = static_cast<char>(other[i] ^ '\x01');
    EXPECT_FALSE(bearer_matches("Bearer " + other, token)) << i;
    EXPECT_FALSE(bearer_matches("Bearer " + token.substr(0, i), token)) << i;
  }
  EXPECT_TRUE(bearer_matches("Bearer " + token, token));
}

TEST(BearerToken, KnowsWhatAHeaderCanCarry) {
  EXPECT_TRUE(is_bearer_token("a-._~+/=9"));
  for (const char* bad : {"", "a b", "a\tb", "a\n", "gr\xC3\xBCn", "\x7F"}) {
    EXPECT_FALSE(is_bearer_token(bad)) << bad;
  }
}

}  // namespace
}  // namespace outrider
