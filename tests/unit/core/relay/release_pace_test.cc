#include "core/relay/release_pace.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

using namespace std::chrono_literals;

class ReleasePaceTest : public ::testing::Test {
 protected:
  /// Reads a page of a key that keeps growing, and delivers it in that time.
  void send_page(std::size_t letters, std::chrono::milliseconds took) {
    pace_.page_wanted(true, now_);
    pace_.page_read(letters, now_);
    now_ += took;
    pace_.drive(now_);
    pace_.batch_delivered(took, true, now_);
  }

  bool holds_for_next_page() {
    pace_.page_wanted(true, now_);
    return pace_.holds_rows();
  }

  ReleasePace pace_{false};
  MonoTime now_ = MonoTime{} + 1h;
};

TEST_F(ReleasePaceTest, RowsAreHeldOnlyAfterAShortAndQuickPage) {
  EXPECT_FALSE(holds_for_next_page()) << "nothing is delivered yet";
  send_page(ReleasePace::kLettersMax, 100ms);
  EXPECT_FALSE(holds_for_next_page());
  send_page(10, 2s);
  EXPECT_FALSE(holds_for_next_page());
  send_page(2, 400ms);
  EXPECT_TRUE(holds_for_next_page());
}

TEST_F(ReleasePaceTest, AKeyThatGetsNoEventsHoldsNoRows) {
  send_page(2, 10ms);
  pace_.page_wanted(false, now_);
  EXPECT_FALSE(pace_.holds_rows());
}

TEST_F(ReleasePaceTest, AHoldEndsInTimeAndTheNextWaitsAsLong) {
  send_page(2, 10ms);
  ASSERT_TRUE(holds_for_next_page());
  EXPECT_EQ(pace_.deadline(), now_ + 750ms);
  send_page(2, 750ms);
  EXPECT_FALSE(pace_.holds_rows());
  send_page(2, 700ms);
  EXPECT_FALSE(holds_for_next_page());
  send_page(2, 50ms);
  EXPECT_TRUE(holds_for_next_page());
}

TEST_F(ReleasePaceTest, AHoldCoversOnePage) {
  send_page(2, 10ms);
  send_page(2, 10ms);
  ASSERT_TRUE(holds_for_next_page());
  pace_.page_read(2, now_);
  EXPECT_FALSE(pace_.holds_rows());
}

TEST_F(ReleasePaceTest, RowsCatchUpAfterATransactionButNotForEver) {
  pace_ = ReleasePace(true);
  send_page(2, 100ms);
  EXPECT_TRUE(pace_.lets_rows_catch_up(true, now_ + 399ms));
  EXPECT_FALSE(pace_.lets_rows_catch_up(true, now_ + 400ms));
  send_page(2, 100ms);
  EXPECT_FALSE(pace_.lets_rows_catch_up(false, now_));
  EXPECT_FALSE(pace_.lets_rows_catch_up(true, now_)) << "they have caught up once";
}

TEST_F(ReleasePaceTest, ABatchIsHalvedWhenItIsLostAndGrowsBack) {
  pace_.batch_lost(40, now_);
  EXPECT_EQ(pace_.batch_max(), 20U);
  for (int batch = 0; batch < 10; ++batch) send_page(20, 10ms);
  EXPECT_EQ(pace_.batch_max(), ReleasePace::kLettersMax);
}

}  // namespace
}  // namespace outrider
