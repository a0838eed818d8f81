#include "service/pipeline/stall_watch.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

MonoTime stall_time(int second) { return MonoTime{} + std::chrono::seconds(100 + second); }

TEST(StallWatch, AnIdlePipelineWaitsForNothing) {
  StallWatch watch;
  watch.note({false, 0, 0}, stall_time(0));
  watch.note({false, 0, 0}, stall_time(60));
  EXPECT_FALSE(watch.waiting_since());
  EXPECT_FALSE(watch.deadline());
  watch.note({true, 0, 0}, stall_time(61));
  EXPECT_EQ(watch.waiting_since(), stall_time(61));
}

TEST(StallWatch, ATransactionOrARowOfALargeOneIsProgress) {
  StallWatch watch;
  watch.note({true, 0, 0}, stall_time(0));
  watch.note({true, 0, 0}, stall_time(5));
  EXPECT_EQ(watch.waiting_since(), stall_time(0));
  watch.note({true, 0, 900}, stall_time(6));
  EXPECT_EQ(watch.waiting_since(), stall_time(6));
  watch.note({true, 1, 0}, stall_time(7));
  watch.note({true, 1, 1}, stall_time(8));
  EXPECT_EQ(watch.waiting_since(), stall_time(8));
  watch.note({false, 2, 0}, stall_time(9));
  EXPECT_FALSE(watch.waiting_since());
}

TEST(StallWatch, RecordsThatAreDroppedAndReadAgainAreNoProgress) {
  StallWatch watch;
  watch.note({true, 3, 7}, stall_time(0));
  watch.note({false, 3, 0}, stall_time(10));
  watch.note({true, 3, 7}, stall_time(11));
  EXPECT_EQ(watch.waiting_since(), stall_time(0));
  EXPECT_FALSE(watch.deadline());
}

TEST(StallWatch, RecordsThatAreGoneForGoodEndTheWait) {
  StallWatch watch;
  watch.note({true, 0, 0}, stall_time(0));
  watch.note({false, 0, 0}, stall_time(10));
  ASSERT_EQ(watch.deadline(), stall_time(10) + StallWatch::kGapMax);
  watch.note({false, 0, 0}, *watch.deadline());
  EXPECT_FALSE(watch.waiting_since());
  EXPECT_FALSE(watch.deadline());
}

TEST(ProgressWatch, WaitsOnlyWhileWorkLiesAhead) {
  ProgressWatch watch;
  watch.note(false, 0, stall_time(0));
  watch.note(false, 0, stall_time(60));
  EXPECT_FALSE(watch.waiting_since());
  watch.note(true, 0, stall_time(61));
  watch.note(true, 0, stall_time(90));
  EXPECT_EQ(watch.waiting_since(), stall_time(61));
  watch.note(false, 0, stall_time(91));
  EXPECT_FALSE(watch.waiting_since());
}

TEST(ProgressWatch, AReconnectNeitherCountsNorBeginsTheWaitAnew) {
  ProgressWatch watch;
  watch.note(true, 1, stall_time(0));
  watch.suspend(stall_time(10));
  watch.suspend(stall_time(30));
  EXPECT_FALSE(watch.waiting_since());
  watch.note(true, 1, stall_time(60));
  EXPECT_EQ(watch.waiting_since(), stall_time(50));
  watch.suspend(stall_time(61));
  watch.note(true, 2, stall_time(62));
  EXPECT_EQ(watch.waiting_since(), stall_time(62));
}

TEST(ProgressWatch, EachAdvanceBeginsTheWaitAnew) {
  ProgressWatch watch;
  watch.note(true, 7, stall_time(0));
  watch.note(true, 8, stall_time(5));
  watch.note(true, 8, stall_time(9));
  EXPECT_EQ(watch.waiting_since(), stall_time(5));
  watch.note(true, 2, stall_time(10));  // The mark of a snapshot gives way to the stream's.
  EXPECT_EQ(watch.waiting_since(), stall_time(10));
}

}  // namespace
}  // namespace outrider
