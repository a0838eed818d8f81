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

}  // namespace
}  // namespace outrider
