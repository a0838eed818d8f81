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
  const Answer none_gone = fake_census(VerifiedPoint().encode(), true);
  EXPECT_EQ(census_after_gap(point_with_gone({1, true}), none_gone).doubt(), "");
}

TEST(TableCensus, TakesGoneRowsIntoThePointOnlyAfterACleanSweep) {
  const std::string present = point_with_gone({1});
  const TableCensus census = census_after_gap(VerifiedPoint().encode(), fake_census(present, true));
  EXPECT_EQ(census.next_point("", false), std::nullopt);
  EXPECT_EQ(census.next_point("", true), VerifiedPoint::decode(present));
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
