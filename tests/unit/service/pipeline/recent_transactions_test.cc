#include "service/pipeline/recent_transactions.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

TEST(RecentTransactions, ForgetsWhatIsOlderThanTwoPeriods) {
  MonoTime now{};
  RecentTransactions recent(now);
  RelayCounters totals;
  for (int minute = 0; minute < 62; ++minute) {
    now += std::chrono::minutes(1);
    (minute < 30 ? totals.transactions : totals.empty_transactions) += 10;
    recent.note(totals, now);
  }
  const TransactionCounts counts = recent.counts(totals, now);
  EXPECT_EQ(counts.seconds, 7 * 60U);
  EXPECT_EQ(counts.without_event, 70U);
  EXPECT_EQ(counts.with_event, 0U);
}

TEST(RecentTransactions, AFilteredEventIsStillAnEvent) {
  const RecentTransactions recent(MonoTime{});
  RelayCounters totals;
  totals.transactions = 1;
  totals.empty_transactions = 10;
  totals.filtered = 8;
  EXPECT_EQ(recent.counts(totals, MonoTime{}).without_event, 2U);
  EXPECT_EQ(recent.counts(totals, MonoTime{}).with_event, 9U);
  totals.filtered = 80;
  EXPECT_EQ(recent.counts(totals, MonoTime{}).without_event, 0U);
}

}  // namespace
}  // namespace outrider
