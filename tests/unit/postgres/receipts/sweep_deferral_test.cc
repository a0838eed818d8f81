#include "postgres/receipts/sweep_deferral.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

class SweepDeferralTest : public testing::Test {
 protected:
  static constexpr std::chrono::seconds kSecond{1};

  /// Whether sweeps wait after the stream has advanced once more, so much later.
  bool applies_after_advance(MonoTime::duration later = kSecond) {
    ++stream_.advances;
    return applies_after(later);
  }
  bool applies_after(MonoTime::duration later) {
    now_ += later;
    deferral_.observe(stream_, now_);
    return deferral_.applies(now_);
  }

  SweepDeferral deferral_{5 * kSecond};
  SweepDeferral::Stream stream_{.has_work_ahead = true, .transaction_age = 10 * kSecond};
  MonoTime now_ = MonoTime{} + std::chrono::hours(1);
};

TEST_F(SweepDeferralTest, OnlyOldTransactionsAreABacklog) {
  EXPECT_TRUE(applies_after_advance());
  stream_.transaction_age = stream_rate::kBacklogAge;
  EXPECT_FALSE(applies_after_advance());
}

TEST_F(SweepDeferralTest, AStreamAtTheEndOfTheWalHasWorkedOffItsBacklog) {
  stream_.has_work_ahead = false;
  EXPECT_FALSE(applies_after_advance());
}

TEST_F(SweepDeferralTest, AStartIsABacklogBeforeItsFirstTransactionUnlessNothingLiesAhead) {
  EXPECT_FALSE(deferral_.applies(now_));
  stream_.transaction_age.reset();
  EXPECT_TRUE(applies_after({}));
  stream_.has_work_ahead = false;
  EXPECT_FALSE(applies_after({}));
}

TEST_F(SweepDeferralTest, AStreamThatStandsStillWorksOffNothing) {
  ASSERT_TRUE(applies_after_advance());
  EXPECT_TRUE(applies_after(SweepDeferral::kStandstill - kSecond));
  EXPECT_FALSE(applies_after(kSecond));
  EXPECT_TRUE(applies_after_advance());
}

TEST_F(SweepDeferralTest, ANewStreamHasTimeForItsFirstAdvance) {
  ASSERT_TRUE(applies_after_advance());
  deferral_.forget_stream();
  EXPECT_TRUE(applies_after(2 * SweepDeferral::kStandstill));
}

TEST_F(SweepDeferralTest, AWholeRoundRunsAfterEachMinute) {
  for (int minute = 0; minute < 2; ++minute) {
    ASSERT_TRUE(applies_after_advance());
    EXPECT_FALSE(deferral_.has_begun());
    const MonoTime end = deferral_.defer(now_);
    EXPECT_EQ(end, now_ + 60 * kSecond);
    EXPECT_TRUE(deferral_.has_begun());

    EXPECT_TRUE(applies_after_advance(59 * kSecond));
    EXPECT_EQ(deferral_.defer(now_), end);
    EXPECT_FALSE(applies_after_advance());

    // A reconnect breaks the round off, which is then still owed.
    deferral_.forget_stream();
    EXPECT_FALSE(applies_after_advance(100 * kSecond));
    deferral_.whole_round_ended();
  }
}

TEST_F(SweepDeferralTest, TheLimitShrinksWithTheIntervalAndNeverGrows) {
  EXPECT_EQ(SweepDeferral(kSecond).defer(now_), now_ + 12 * kSecond);
  EXPECT_EQ(SweepDeferral(30 * kSecond).defer(now_), now_ + 60 * kSecond);
}

}  // namespace
}  // namespace outrider
