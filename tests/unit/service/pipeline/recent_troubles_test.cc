#include "service/pipeline/recent_troubles.h"

#include <gtest/gtest.h>

#include <string>

namespace outrider {
namespace {

using std::chrono::seconds;

Error error_of(std::string message) {
  return Error{ErrorKind::transient, std::move(message), "do this", "08006"};
}

WallTime at(int second) { return WallTime{} + seconds(second); }

TEST(RecentTroubles, TheNewestComesFirst) {
  RecentTroubles recent;
  recent.add("database", error_of("one"), at(1));
  recent.add("kafka", error_of("two"), at(2));
  ASSERT_EQ(recent.errors().size(), 2U);
  EXPECT_EQ(recent.errors()[0].message, "two");
  EXPECT_EQ(recent.errors()[1].side, "database");
  EXPECT_EQ(recent.errors()[1].hint, "do this");
  EXPECT_EQ(recent.errors()[1].code, "08006");
}

TEST(RecentTroubles, ARepeatCountsUpAndMovesToTheFront) {
  RecentTroubles recent;
  recent.add("database", error_of("one"), at(1));
  recent.add("database", error_of("two"), at(2));
  recent.add("database", error_of("one"), at(9));
  ASSERT_EQ(recent.errors().size(), 2U);
  EXPECT_EQ(recent.errors()[0].message, "one");
  EXPECT_EQ(recent.errors()[0].count, 2U);
  EXPECT_EQ(recent.errors()[0].first, at(1));
  EXPECT_EQ(recent.errors()[0].last, at(9));
  recent.add("kafka", error_of("one"), at(10));
  EXPECT_EQ(recent.errors().size(), 3U) << "another side";
}

TEST(RecentTroubles, HoldsABoundedNumberOfBoundedTexts) {
  RecentTroubles recent;
  OutboxEvent event;
  for (int i = 0; i < 1'000; ++i) {
    const Error error = error_of(std::to_string(i) + std::string(10'000, 'x'));
    recent.add("row", error, at(i));
    recent.add_letter(event, DeadLetterReason::refused, error, at(i));
  }
  EXPECT_EQ(recent.errors().size(), RecentTroubles::kMax);
  EXPECT_EQ(recent.letters().size(), RecentTroubles::kMax);
  EXPECT_EQ(recent.errors()[0].message.substr(0, 4), "999x");
  EXPECT_EQ(recent.errors()[0].message.size(), RecentTroubles::kTextBytesMax);
  EXPECT_EQ(recent.letters()[0].message.size(), RecentTroubles::kTextBytesMax);
}

TEST(RecentTroubles, FollowersDoNotPushOutTheRowThatParkedTheirKey) {
  RecentTroubles recent;
  OutboxEvent event;
  event.event_id = "culprit";
  recent.add_letter(event, DeadLetterReason::too_large, error_of("too large"), at(1));
  for (int i = 0; i < 100; ++i) {
    recent.add_letter(event, DeadLetterReason::key_parked, error_of("waits"), at(2));
  }
  ASSERT_EQ(recent.letters().size(), 1U);
  EXPECT_EQ(recent.letters()[0].event_id, "culprit");
  EXPECT_EQ(recent.letters()[0].reason, DeadLetterReason::too_large);
}

}  // namespace
}  // namespace outrider
