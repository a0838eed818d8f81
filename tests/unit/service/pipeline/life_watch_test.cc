#include "service/pipeline/life_watch.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class LifeWatchTest : public ::testing::Test {
 protected:
  /// One turn a second.
  void turns(int count, bool owed, bool moves) {
    for (int i = 0; i < count; ++i) {
      time_ += seconds(1);
      mark_ += moves ? 1 : 0;
      watch_.note(time_, owed, mark_);
    }
  }

  MonoTime time_{MonoTime{} + std::chrono::hours(1)};
  LifeWatch watch_{time_, milliseconds(5'000)};
  std::uint64_t mark_ = 7;
};

TEST_F(LifeWatchTest, ProgressIsLife) {
  turns(1'000, true, true);
  EXPECT_FALSE(watch_.stuck(time_));
}

TEST_F(LifeWatchTest, WhoOwesNothingMayWaitForEver) {
  turns(1'000, false, false);
  EXPECT_FALSE(watch_.stuck(time_));
  turns(59, true, false);
  EXPECT_FALSE(watch_.stuck(time_));
}

TEST_F(LifeWatchTest, OwedProgressThatDoesNotComeIsTold) {
  turns(10, true, true);
  turns(59, true, false);
  EXPECT_FALSE(watch_.stuck(time_));
  turns(1, true, false);
  EXPECT_EQ(watch_.stuck(time_), seconds(60));
  turns(15, true, false);
  EXPECT_EQ(watch_.stuck(time_), seconds(75));
  turns(1, true, true);
  EXPECT_FALSE(watch_.stuck(time_)) << "it moves again";
}

TEST_F(LifeWatchTest, AnAttemptEveryTenSecondsIsLife) {
  for (int i = 0; i < 100; ++i) {
    turns(9, true, false);
    turns(1, true, true);
    EXPECT_FALSE(watch_.stuck(time_));
  }
}

TEST_F(LifeWatchTest, ASleepOfTheWholeProcessIsNotHeldAgainstIt) {
  turns(10, true, false);
  time_ += std::chrono::hours(1);  // SIGSTOP, or a laptop that was closed.
  watch_.note(time_, true, mark_);
  EXPECT_FALSE(watch_.stuck(time_));
  turns(60, true, false);
  EXPECT_TRUE(watch_.stuck(time_));
}

TEST(LifeWatch, ALongStatusIntervalMakesItPatient) {
  MonoTime time{};
  LifeWatch watch(time, seconds(100));
  for (int i = 0; i < 399; ++i) {
    watch.note(time += seconds(1), true, 1);
    ASSERT_FALSE(watch.stuck(time)) << i;
  }
  for (int i = 0; i < 2; ++i) {
    watch.note(time += seconds(1), true, 1);
  }
  EXPECT_TRUE(watch.stuck(time));
}

}  // namespace
}  // namespace outrider
