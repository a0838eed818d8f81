#include "postgres/gaps/gap_book.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <string>

#include "postgres/catalog/catalog_state.h"
#include "postgres/replication/slot_gaps.h"

namespace outrider {
namespace {

WallTime gap_second(int second) { return WallTime(std::chrono::seconds(second)); }

Gap gap_in(const std::string& table, int second, Gap::Kind kind = Gap::Kind::possible) {
  return {.kind = kind,
          .table = table,
          .from = gap_second(second),
          .until = gap_second(second + 2),
          .found_at = gap_second(second + 2),
          .cause = "a \"cause\"; with @ in it"};
}

constexpr const char* kCheckedCatalog =
    R"({"identity":"12-1","check":{"lsn":"0/1000","xid":900,"time_ms":50000,)"
    R"("confirmed_ms":20000,"recorded_since":"0/300","bookmark":"","traces":["t16400"]}})";

bool book_covers(const GapBook& book, const Gap& wanted) {
  return std::ranges::any_of(book.gaps(), [&wanted](const Gap& gap) {
    return (gap.table.empty() || gap.table == wanted.table) && gap.from <= wanted.from &&
           gap.until >= wanted.until;
  });
}

TEST(GapBook, PassesThroughACatalogStateWithoutChangingTheRest) {
  GapBook book;
  book.open(gap_in("\"a;b@c\".outbox", 10));
  book.open(gap_in("b.outbox", 20, Gap::Kind::missing));
  for (const char* text : {"", R"({"identity":"12-1"})", kCheckedCatalog}) {
    CatalogState state = CatalogState::decode(text);
    state.gaps = book.encode();
    const CatalogState loaded = CatalogState::decode(state.encode());
    EXPECT_EQ(loaded, state) << text;
    GapBook next;
    next.adopt(loaded.gaps);
    EXPECT_EQ(next.gaps(), book.gaps());
    EXPECT_TRUE(next.is_stored());
  }
}

TEST(GapBook, StaysSmallWithManyTenantsAndForgetsNone) {
  for (const Gap::Kind kind : {Gap::Kind::possible, Gap::Kind::missing}) {
    GapBook book;
    for (int i = 0; i < 500; ++i) book.open(gap_in(std::to_string(i), 10 * i, kind));
    EXPECT_LT(book.encode().size(), 10'000U);
    GapBook next;
    next.adopt(book.encode());
    for (int i = 0; i < 500; ++i) {
      EXPECT_TRUE(book_covers(next, gap_in(std::to_string(i), 10 * i))) << i;
    }
  }
}

TEST(GapBook, AGapThatGrowsCannotBeClosedByItsOldNumber) {
  GapBook book;
  Gap first = gap_in("a", 10);
  first.rows_may_be_gone = true;
  book.open(first);
  book.open(gap_in("a", 11));
  book.accept(1);
  ASSERT_EQ(book.gaps().size(), 1U);
  EXPECT_TRUE(book_covers(book, first) && book.gaps()[0].rows_may_be_gone);
}

TEST(GapBook, LeavesAcceptedMissingRowsToTheReconciliation) {
  GapBook book;
  book.set_reconciled(true);
  book.open(gap_in("a", 10));
  book.open(gap_in("a", 10, Gap::Kind::missing));
  book.accept(1);
  book.accept(2);
  ASSERT_EQ(book.gaps().size(), 1U);
  EXPECT_TRUE(book.gaps()[0].is_accepted);
  book.set_reconciled(false);
  book.accept(2);
  EXPECT_TRUE(book.gaps().empty());
}

TEST(GapBook, TakesAnotherRelaysChangesAndKeepsItsOwnUnstoredGap) {
  GapBook ours;
  ours.open(gap_in("accepted", 10));
  ours.mark_stored();
  GapBook theirs;
  theirs.adopt(ours.encode());
  ours.open(gap_in("unstored", 20));
  theirs.accept(1);
  theirs.open(gap_in("theirs", 30));
  ours.adopt(theirs.encode());
  ASSERT_EQ(ours.gaps().size(), 2U);
  EXPECT_EQ(ours.gaps()[0].table, "theirs");
  EXPECT_EQ(ours.gaps()[1].table, "unstored");
  EXPECT_FALSE(ours.is_stored());
}

TEST(GapBook, AnOlderCheckpointEndsNoGap) {
  GapBook book;
  book.open(gap_in("a", 10));
  const std::string older = book.encode();
  book.open(gap_in("b", 20));
  book.mark_stored();
  for (const std::string& text : {older, std::string()}) {
    book.adopt(text);
    EXPECT_EQ(book.gaps().size(), 2U);
  }
}

TEST(GapBook, AnUnreadableTextIsAGap) {
  GapBook book;
  book.adopt(R"({"last":2,"open":[{"num)");
  ASSERT_EQ(book.gaps().size(), 1U);
  EXPECT_TRUE(book.gaps()[0].rows_may_be_gone);
}

TEST(GapBook, KeepsADecisionUntilTheGapGrows) {
  GapBook book;
  book.open(gap_in("a.outbox", 10));
  book.await_decision(1, Gap::Decision::rewrite);
  GapBook successor;
  successor.adopt(book.encode());
  EXPECT_EQ(successor.gaps().at(0).decision, Gap::Decision::rewrite);
  Gap wider = successor.gaps().at(0);
  wider.until = gap_second(20);
  successor.open(wider);
  ASSERT_EQ(successor.gaps().size(), 1U);
  EXPECT_EQ(successor.gaps()[0].decision, Gap::Decision::none);
}

TEST(SlotGaps, BeginWhereALaggingRelayHadConfirmed) {
  for (const bool has_messages : {false, true}) {
    GapBook book;
    SlotGaps gaps(book, has_messages);
    gaps.note(transient("the slot is missing; a new one is made"));
    gaps.stream_started(gap_second(100));
    gaps.note(transient("the gap ends here"));
    StoredPosition stored;
    stored.flushed = Lsn::from_wire(0x800);
    stored.catalog = kCheckedCatalog;
    gaps.stream_joined(stored);
    ASSERT_EQ(book.gaps().size(), 1U);
    EXPECT_EQ(book.gaps()[0].cause, "the slot is missing");
    EXPECT_EQ(book.gaps()[0].from, gap_second(20));
    EXPECT_EQ(book.gaps()[0].rows_may_be_gone, has_messages);
  }
}

}  // namespace
}  // namespace outrider
