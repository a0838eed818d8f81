#include "pipeline/stall_watch.h"

#include <gtest/gtest.h>

#include "pipeline/error_origin.h"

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

TEST(ErrorOrigin, FindsTheFirstNameInParentheses) {
  EXPECT_EQ(error_name_in("broker 2 (h:1) (2) is silent (REQUEST_TIMED_OUT) (_FENCED)"),
            "REQUEST_TIMED_OUT");
  EXPECT_EQ(error_name_in("read-only (25006); hint: wait"), "25006");
  for (const char* text : {"", "(", "()", "(quota)", "(NOT_CLOSED", "NO_PARENTHESES"}) {
    EXPECT_EQ(error_name_in(text), "") << text;
  }
}

TEST(ErrorOrigin, TellsTheSideByTheCode) {
  EXPECT_STREQ(side_of_code("NOT_ENOUGH_REPLICAS"), "kafka");
  EXPECT_STREQ(side_of_code("_FENCED"), "kafka");
  EXPECT_STREQ(side_of_code("42P01"), "database");
  EXPECT_STREQ(side_of_code("SLOT_MISSING"), "relay");
  EXPECT_STREQ(side_of_code(""), "relay");
}

}  // namespace
}  // namespace outrider
