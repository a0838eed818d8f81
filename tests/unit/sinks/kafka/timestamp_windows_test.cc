#include "sinks/kafka/timestamp_windows.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

class TimestampWindowsTest : public ::testing::Test {
 protected:
  static constexpr std::int64_t kMinute = 60'000;
  static constexpr std::int64_t kStart = 1'800'000'000'000;

  /// For a record whose timestamp is its commit, so far from the present.
  bool restamps(std::int64_t offset_ms, std::string_view topic = "t") {
    Record record;
    record.topic = topic;
    record.timestamp_ms = record.committed_ms = now_ + offset_ms;
    return windows_.needs_present_time(record, limits_, now_);
  }
  bool refused(std::int64_t offset_ms) {
    return windows_.learn("t", {now_ + offset_ms, now_ + offset_ms}, now_);
  }

  TimestampWindows windows_;
  TopicLimits limits_;
  std::int64_t now_ = kStart;
};

TEST_F(TimestampWindowsTest, AKnownLimitLeavesTimeForTheWay) {
  limits_.timestamp_before_max_ms = 60 * kMinute;
  EXPECT_FALSE(restamps(-59 * kMinute));
  EXPECT_TRUE(restamps(-60 * kMinute + 1'000));
  limits_.log_append_time = true;
  EXPECT_FALSE(restamps(-90 * kMinute));
}

TEST_F(TimestampWindowsTest, ARefusalHalvesTheWindowOfItsTopicForAWhile) {
  EXPECT_FALSE(restamps(-60 * kMinute));
  ASSERT_TRUE(refused(-60 * kMinute));
  EXPECT_TRUE(restamps(-31 * kMinute));
  EXPECT_FALSE(restamps(-29 * kMinute));
  EXPECT_FALSE(restamps(-60 * kMinute, "other"));
  now_ += TimestampWindows::kNarrowedForMs;
  EXPECT_FALSE(restamps(-60 * kMinute));
}

TEST_F(TimestampWindowsTest, ATimeAheadIsTheRowsFaultUnlessTheDatabaseHasReachedIt) {
  EXPECT_FALSE(refused(120 * kMinute));
  EXPECT_FALSE(restamps(120 * kMinute)) << "our own clock may be the slow one";
  ASSERT_TRUE(refused(120 * kMinute));
  EXPECT_TRUE(restamps(120 * kMinute));
}

TEST_F(TimestampWindowsTest, ARefusalOfThePresentTeachesNothing) {
  ASSERT_TRUE(refused(-10));
  EXPECT_FALSE(restamps(-kMinute));
}

}  // namespace
}  // namespace outrider
