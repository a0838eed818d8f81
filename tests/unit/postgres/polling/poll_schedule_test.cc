#include "postgres/polling/poll_schedule.h"

#include <chrono>

#include <gtest/gtest.h>

namespace outrider {
namespace {

TEST(PollSchedule, RemembersARejectedRowUntilACheckFindsItGone) {
  PollSchedule schedule(std::chrono::seconds(1), 1);
  Now now{};
  schedule.retry_in(now, std::chrono::milliseconds(1));
  schedule.on_take_sent(now);
  now.mono += std::chrono::milliseconds(2);
  schedule.on_taken({}, now);
  EXPECT_TRUE(schedule.has_refused());
  EXPECT_TRUE(schedule.has_rows_left());

  schedule.on_checked({}, now);
  EXPECT_FALSE(schedule.has_refused());
  EXPECT_FALSE(schedule.has_rows_left());
}

TEST(PollSchedule, ChecksAgainIfATakeAfterANotificationMissesTheRetry) {
  PollSchedule schedule(std::chrono::hours(1), 1);
  Now now{};
  schedule.on_checked({}, now);
  schedule.retry_in(now, std::chrono::milliseconds(1));
  schedule.on_take_sent(now);
  schedule.expect_rows();
  now.mono += std::chrono::milliseconds(2);
  schedule.on_taken({}, now);
  ASSERT_TRUE(schedule.may_take(now));

  schedule.on_take_sent(now);
  schedule.on_taken({}, now);
  EXPECT_EQ(schedule.due_at(), now.mono);
  EXPECT_FALSE(schedule.may_take(now));

  schedule.on_checked({}, now);
  EXPECT_EQ(schedule.due_at(), now.mono + std::chrono::hours(1));
}

TEST(PollSchedule, AnEmptyCheckAnswersOnlyTheNotificationsBeforeIt) {
  PollSchedule schedule(std::chrono::hours(1), 1);
  const Now now{};
  schedule.on_check_sent(now);
  schedule.expect_rows();
  schedule.on_checked({}, now);
  EXPECT_TRUE(schedule.may_take(now));

  schedule.on_check_sent(now);
  schedule.on_checked({}, now);
  EXPECT_EQ(schedule.due_at(), now.mono + std::chrono::hours(1));
}

}  // namespace
}  // namespace outrider
