#include "core/relay/wal_history.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

/// A slot at 100, and a stored position at 500.
class WalHistoryTest : public ::testing::Test {
 protected:
  static Lsn lsn(std::uint64_t position) { return Lsn::from_wire(position); }
  static WallTime second(int number) { return WallTime(std::chrono::seconds(number)); }
  static HistoryMark commit_at_300() {
    return {HistoryMark::Kind::commit, lsn(300), 7, second(10)};
  }

  /// Returns up to where rows are skipped.
  Lsn resume(const HistoryMark& mark, std::chrono::seconds clock_ahead = {}) {
    stored_.point.lsn = lsn(500);
    stored_.point.history = mark;
    stored_.written_at = second(20);
    history_.reset(lsn(100), second(1'000));
    const Lsn until = history_.adopt(stored_, clock_ahead).value().lsn;
    start_stream();
    return until;
  }

  void start_stream() {
    StreamStart start;
    start.confirmed_flush_lsn = start.slot_confirmed_lsn = lsn(100);
    history_.stream_started(start);
  }

  Result<> events(std::uint64_t at, std::uint32_t xid, int time) {
    OUTRIDER_TRY(history_.begin({xid, lsn(at), second(time)}));
    OUTRIDER_TRY(history_.event());
    return history_.passed(lsn(at + 10));
  }

  StoredPosition stored_;
  WalHistory history_;
};

TEST_F(WalHistoryTest, NothingIsVerifiedBeforeTheMarkedCommit) {
  EXPECT_EQ(resume(commit_at_300()), lsn(301));
  ASSERT_TRUE(events(200, 6, 9));
  EXPECT_EQ(history_.verified(), lsn(100));
  ASSERT_TRUE(events(300, 7, 10));
  EXPECT_EQ(history_.verified(), lsn(310));
  ASSERT_TRUE(history_.passed(lsn(500)));
  EXPECT_FALSE(history_.checking());
  EXPECT_FALSE(history_.take_warning());
}

TEST_F(WalHistoryTest, ACommitIsKnownByItsTimeAndByItsXidIfThereIsOne) {
  resume(commit_at_300());
  EXPECT_FALSE(events(300, 8, 10));
  EXPECT_FALSE(events(300, 7, 11));
  EXPECT_TRUE(events(300, 0, 10));
}

TEST_F(WalHistoryTest, AMissingCommitIsFatalInTheSecondStream) {
  resume(commit_at_300());
  ASSERT_TRUE(history_.passed(lsn(300)));
  EXPECT_EQ(history_.passed(lsn(310)).error().kind, ErrorKind::transient);
  start_stream();
  EXPECT_EQ(history_.passed(lsn(310)).error().code, "SERVER_RESTORED");
}

TEST_F(WalHistoryTest, APositionThatHasPublishedNothingSkipsNothing) {
  EXPECT_EQ(resume({HistoryMark::Kind::start, lsn(400), 0, second(10)}), lsn(100));
}

TEST_F(WalHistoryTest, APositionWithoutAMarkCoversOnlyWhatIsOlderThanIt) {
  EXPECT_EQ(resume({}), lsn(500));
  EXPECT_TRUE(events(200, 6, 21));
  EXPECT_FALSE(events(300, 7, 22));
  EXPECT_EQ(history_.verified(), lsn(100));
}

TEST_F(WalHistoryTest, AServerClockThatIsAheadRaisesNoAlarm) {
  resume({}, std::chrono::seconds(60));
  EXPECT_TRUE(events(300, 7, 80));
  ASSERT_TRUE(history_.passed(lsn(500)));
  EXPECT_TRUE(history_.take_warning());
  EXPECT_FALSE(history_.take_warning());
}

TEST_F(WalHistoryTest, ASplitTransactionWithoutAMarkHasToComeAgain) {
  stored_.point.partial_commit_lsn = lsn(500);
  stored_.point.partial_rows = 3;
  resume({});
  EXPECT_FALSE(history_.passed(lsn(510)));
}

}  // namespace
}  // namespace outrider
