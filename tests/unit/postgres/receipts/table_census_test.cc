#include "postgres/receipts/table_census.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "postgres/receipts/pending_points.h"
#include "support/cpp/fake_receipts.h"

namespace outrider {
namespace {

std::string point_with_gone(GoneRows rows) {
  VerifiedPoint point;
  point.rows_have_stayed = true;
  point.gone[100] = rows;
  return point.encode();
}

TableCensus census_after_gap(const std::string& stored, const Answer& answer) {
  TableCensus census({"outrider", "public.outbox", fake_definition()}, stored, true);
  census.take(answer.rows);
  return census;
}

TEST(TableCensus, ObjectsOnlyToRowsThatLeftSinceThePoint) {
  const Answer two_gone = fake_census(point_with_gone({2}), true);
  EXPECT_EQ(census_after_gap(point_with_gone({2}), two_gone).objection(), "");
  EXPECT_NE(census_after_gap(point_with_gone({1}), two_gone).objection(), "");
  EXPECT_NE(census_after_gap("a damaged point", two_gone).objection(), "");
}

TEST(TableCensus, DoubtsAGapUnlessTheDeletesWereAnException) {
  const std::string erased = point_with_gone({1, false});
  EXPECT_EQ(census_after_gap(erased, fake_census(erased, true)).doubt(), "");
  EXPECT_NE(census_after_gap(erased, fake_census(erased, false)).doubt(), "");
  EXPECT_NE(census_after_gap(point_with_gone({1, true}), fake_census(erased, true)).doubt(), "");
}

TEST(TableCensus, ForgetsARowThatWasOnlyAwaitingASynchronousStandby) {
  VerifiedPoint present;
  present.rows_have_stayed = true;
  const Answer none_gone = fake_census(present.encode(), true);
  EXPECT_EQ(census_after_gap(point_with_gone({1, true}), none_gone).doubt(), "");
}

TEST(TableCensus, TakesGoneRowsIntoThePointOnlyAfterACleanSweep) {
  const std::string present = point_with_gone({1});
  VerifiedPoint stored;
  stored.rows_have_stayed = true;
  const TableCensus census = census_after_gap(stored.encode(), fake_census(present, true));
  EXPECT_EQ(census.next_point("", false), std::nullopt);
  EXPECT_EQ(census.next_point("", true), VerifiedPoint::decode(present));
}

/// A table that keeps its rows, and whose point has seen receipts up to microsecond 50.
std::string point_with_deletes(DeleteCount deletes, Recheck recheck = {}) {
  VerifiedPoint point;
  point.rows_have_stayed = true;
  point.receipts_until_us = 50;
  point.deletes = deletes;
  point.recheck = recheck;
  return point.encode();
}

bool doubts(DeleteCount before, DeleteCount now) {
  const Answer answer = fake_census(point_with_deletes(now), true);
  return !census_after_gap(point_with_deletes(before), answer).doubt().empty();
}

TEST(TableCensus, DoubtsDeletesThatNoPurgeExplains) {
  const DeleteCount before{.reset_us = 1, .deleted = 10, .explained = 4, .front = 7};
  EXPECT_FALSE(doubts(before, {.reset_us = 1, .deleted = 13, .explained = 7, .front = 7}));
  EXPECT_TRUE(doubts(before, {.reset_us = 1, .deleted = 14, .explained = 7, .front = 7}));
  // The receipts of purged rows were pruned.
  EXPECT_FALSE(doubts(before, {.reset_us = 1, .deleted = 14, .explained = 0, .front = 8}));
}

TEST(TableCensus, UsesOtherStatisticsOnlyIfTheyBeganAfterThePoint) {
  const DeleteCount before{.reset_us = 1, .deleted = 10};
  EXPECT_TRUE(doubts(before, {.reset_us = 60, .deleted = 2}));
  EXPECT_FALSE(doubts(before, {.reset_us = 40, .deleted = 20}));
}

TEST(TableCensus, FindsDeletesThatAreCountedAfterTheRecovery) {
  TableCensus census({"outrider", "public.outbox", fake_definition()},
                     point_with_deletes({}, {.from = 100, .until = 200}), false);
  census.take(fake_census(point_with_deletes({}), true).rows);
  EXPECT_EQ(census.belated_gap(), std::nullopt);
  census.take(fake_census(point_with_deletes({.deleted = 1}), true).rows);
  EXPECT_TRUE(census.belated_gap().value_or(Gap()).rows_may_be_gone);
  EXPECT_FALSE(census.next_point("", true).value().recheck.is_pending());
}

TEST(PendingPoints, AreStoredOnlyBehindTheStream) {
  PendingPoints points;
  points.put("early", {"a", "b", Lsn::from_wire(10)});
  points.put("late", {"a", "b", Lsn::from_wire(20)});
  EXPECT_FALSE(points.has_passed(Lsn::from_wire(9)));
  const std::string sql = points.take_passed_sql(Lsn::from_wire(10), "outrider", "true");
  EXPECT_THAT(sql, ::testing::HasSubstr("\"early\""));
  EXPECT_THAT(sql, ::testing::Not(::testing::HasSubstr("\"late\"")));
  EXPECT_FALSE(points.has_passed(Lsn::from_wire(19)));
  EXPECT_TRUE(points.has_passed(Lsn::from_wire(20)));
}

}  // namespace
}  // namespace outrider
