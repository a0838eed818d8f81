#include "core/decode/streamed_transactions.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "support/cpp/stream_messages.h"
#include "unit/core/decode/decode_testing.h"

namespace outrider {
namespace {

using ::testing::ElementsAre;

class StreamedTransactionsTest : public ::testing::Test {
 protected:
  using Outcome = StreamedTransactions::Outcome;
  using Changes = std::vector<std::pair<std::uint32_t, std::string>>;

  static std::string plain_commit() {
    return testing::Bytes('C').u8(0).u64(100).u64(140).u64(5).str();
  }

  Outcome take(const std::string& message) { return held_.take(Lsn::from_wire(1), message); }

  void block(std::uint32_t xid, const Changes& changes) {
    ASSERT_EQ(take(test::stream_start(xid, begun_.insert(xid).second)), Outcome::taken);
    for (const auto& [writer, change] : changes) {
      ASSERT_EQ(take(test::streamed(writer, change)), Outcome::taken);
    }
    ASSERT_EQ(take(test::kStreamStop), Outcome::taken);
    ASSERT_FALSE(held_.has_next());
  }

  /// Returns what stands between its Begin and its Commit.
  std::vector<std::string> commit(std::uint32_t xid) {
    EXPECT_EQ(take(test::stream_commit(xid, plain_commit())), Outcome::committed);
    subtransactions_ = held_.subtransactions();
    EXPECT_EQ(held_.next().bytes, testing::Bytes('B').u64(100).u64(5).u32(xid).str());
    std::vector<std::string> given;
    while (held_.has_next()) given.push_back(held_.next().bytes);
    EXPECT_EQ(given.back(), plain_commit());
    given.pop_back();
    return given;
  }

  StreamedTransactions held_{10'000};
  std::set<std::uint32_t> begun_;
  std::vector<std::uint32_t> subtransactions_;
};

TEST_F(StreamedTransactionsTest, InterleavedTransactionsComeWholeInCommitOrder) {
  block(7, {{7, "Ia"}});
  block(8, {{8, "Ib"}});
  EXPECT_EQ(take("Iplain"), Outcome::passes);
  block(7, {{7, "Dc"}});
  EXPECT_THAT(commit(8), ElementsAre("Ib"));
  EXPECT_THAT(commit(7), ElementsAre("Ia", "Dc"));
  EXPECT_TRUE(subtransactions_.empty());
  EXPECT_EQ(held_.held_bytes(), 0U);
}

TEST_F(StreamedTransactionsTest, NamesTheSavepointsThatItHasRowsOf) {
  block(7, {{7, "Ia"}, {8, "Ib"}, {12, "Ic"}, {8, "Id"}});
  EXPECT_THAT(commit(7), ElementsAre("Ia", "Ib", "Ic", "Id"));
  EXPECT_THAT(subtransactions_, ElementsAre(8U, 12U));
}

TEST_F(StreamedTransactionsTest, GivesUpWhenATransactionContinuesAfterARollbackEvenWithoutRows) {
  block(7, {});
  EXPECT_EQ(take(test::stream_abort(7, 9)), Outcome::taken);
  EXPECT_EQ(take(test::stream_start(7, false)), Outcome::rolled_back);
  EXPECT_EQ(take(test::stream_commit(7, plain_commit())), Outcome::rolled_back);
  EXPECT_FALSE(held_.has_next());
}

TEST_F(StreamedTransactionsTest, ARollbackCostsNothingIfItsWholeTransactionAbortsNext) {
  block(7, {{8, "Ia"}});
  block(9, {{9, "Ib"}});
  EXPECT_EQ(take(test::stream_abort(7, 8)), Outcome::taken);
  EXPECT_EQ(take(test::stream_abort(7, 7)), Outcome::taken);
  EXPECT_THAT(commit(9), ElementsAre("Ib"));
  EXPECT_EQ(held_.held_bytes(), 0U);
}

TEST_F(StreamedTransactionsTest, OnlyABlockThatSpansMuchWalCanHideARollback) {
  for (const std::uint64_t span : {16'383U, 16'384U}) {
    held_.take(Lsn::from_wire(50), test::stream_start(7, true));
    held_.take(Lsn::from_wire(50 + span), test::kStreamStop);
    held_.take(Lsn::from_wire(900'000), test::stream_start(7, false));
    held_.take(Lsn::from_wire(900'100), test::kStreamStop);
    commit(7);
    EXPECT_EQ(held_.committed_trace().has_long_block, span == 16'384);
    EXPECT_EQ(held_.committed_trace().first_lsn, Lsn::from_wire(50));
  }
}

TEST_F(StreamedTransactionsTest, AnAbortFreesItsTransactionAndAnUnknownOneIsSkipped) {
  block(7, {{7, "Ia"}});
  EXPECT_EQ(take(test::stream_abort(99, 99)), Outcome::taken);
  EXPECT_FALSE(held_.empty());
  take(test::stream_abort(7, 7));
  EXPECT_TRUE(held_.empty());
  EXPECT_EQ(held_.held_bytes(), 0U);
}

TEST_F(StreamedTransactionsTest, TheNewestDescriptionOfATableOutlastsAnOlderTransaction) {
  block(7, {{7, "Roid1 old"}, {7, "Ia"}});
  EXPECT_EQ(take("Roid1 new"), Outcome::passes);
  EXPECT_THAT(commit(7), ElementsAre("Roid1 old", "Ia", "Roid1 new"));
  block(8, {{8, "Roid1 newer"}});
  EXPECT_THAT(commit(8), ElementsAre("Roid1 newer"));
}

TEST_F(StreamedTransactionsTest, TheLimitIsForAllTransactionsTogether) {
  const std::string row(4'000, 'I');
  block(7, {{7, row}});
  take(test::stream_start(8, true));
  EXPECT_EQ(take(test::streamed(8, row)), Outcome::too_large);
  EXPECT_LE(held_.held_bytes(), 10'000U);
}

TEST_F(StreamedTransactionsTest, HoldsALogicalMessageAndTellsOfIt) {
  EXPECT_EQ(take("Mlone"), Outcome::passes);
  block(7, {{7, "Ia"}, {7, "Mtext"}});
  block(8, {{8, "Ib"}});
  EXPECT_THAT(commit(7), ElementsAre("Ia", "Mtext"));
  EXPECT_TRUE(held_.committed_trace().has_message);
  commit(8);
  EXPECT_FALSE(held_.committed_trace().has_message);
}

TEST_F(StreamedTransactionsTest, GivesUpOnATransactionWhoseBeginningItLacks) {
  EXPECT_EQ(take(test::stream_start(7, false)), Outcome::malformed);
  EXPECT_EQ(take(test::stream_commit(7, plain_commit())), Outcome::malformed);
}

}  // namespace
}  // namespace outrider
