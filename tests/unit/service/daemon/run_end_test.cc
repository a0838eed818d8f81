#include "service/daemon/run_end.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace outrider {
namespace {

std::int64_t seconds_of(const std::string& time) {
  const auto until = parse_until({.lsn = "", .time = time, .idle_seconds = {}});
  if (!until) return -1;
  return std::chrono::floor<std::chrono::seconds>(*until->bound.time).time_since_epoch().count();
}

TEST(RunEnd, ReadsATimeWithItsZone) {
  EXPECT_EQ(seconds_of("1970-01-02T00:00:01Z"), 86'401);
  EXPECT_EQ(seconds_of("1970-01-02 00:00:01"), 86'401);
  EXPECT_EQ(seconds_of("1970-01-02 01:00:01+01"), 86'401);
  EXPECT_EQ(seconds_of("1970-01-01T22:30:01-0130"), 86'401);
  EXPECT_EQ(seconds_of("@86401"), 86'401);
  // Whoever means "never" may write what is longer than our clock counts.
  EXPECT_GT(seconds_of("9999-12-31T23:59:59-0100"), 253'402'300'799);
  EXPECT_EQ(seconds_of("@99999999999999"), 253'402'300'799);
  EXPECT_EQ(seconds_of("@9223372036854775807"), 253'402'300'799);
  for (const char* wrong : {"today", "1970-01", "@", "@1x", "1970-01-02T00:00:01 CET",
                            "1970-01-02T00:00:01+1", "1970-01-02T00:00:01*01"}) {
    EXPECT_EQ(seconds_of(wrong), -1) << wrong;
  }
}

TEST(RunEnd, ReadsAPositionAsTheServerPrintsIt) {
  const auto until = parse_until({.lsn = "16/B374D848", .time = "", .idle_seconds = 3});
  ASSERT_TRUE(until);
  EXPECT_EQ(until->bound.lsn->to_string(), "16/B374D848");
  EXPECT_EQ(until->idle, std::chrono::seconds(3));
  const auto wrong = parse_until({.lsn = "12", .time = "", .idle_seconds = {}});
  ASSERT_FALSE(wrong);
  EXPECT_THAT(wrong.error().message, testing::HasSubstr("\"12\" is not a WAL position"));
}

}  // namespace
}  // namespace outrider
