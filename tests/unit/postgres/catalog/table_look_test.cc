#include "postgres/catalog/table_look.h"

#include <gtest/gtest.h>

#include <string>

namespace outrider {
namespace {

using Evidence = CatalogFinding::Evidence;

/// A table from transaction 50, a process from 80, and a doubt about the span from 100.
class TableLookTest : public ::testing::Test {
 protected:
  TableLookTest() {
    doubt_.finding.evidence = Evidence::window;
    doubt_.span = {{}, 100, {}, 120};
    doubt_.created_xid = 50;
    doubt_.ours_since_xid = 80;
    look_.oldest_xid = 130;
    look_.may_read = true;
    look_.files_with_pages = 1;
    look_.counters = TableLook::Counters{};
    look_.rows.emplace();
    follow(relation_.name);
  }

  void follow(const QualifiedName& name) {
    CatalogFacts facts;
    CatalogTable& table = facts.matches.emplace_back();
    table.name = name;
    table.oid = "7";
    recent_.follow(facts);
  }
  DeliveredRows delivered() const { return recent_.of("7").value_or(DeliveredRows()); }

  void deliver(const std::string& id, std::uint32_t xid) {
    const ColumnValue value{ColumnValue::State::text, id};
    recent_.add({&relation_, nullptr, {&value, 1}}, xid);
  }
  void hold(const std::string& id, std::uint32_t xid) {
    std::vector<TableLook::Row> rows = look_.rows.value_or(std::vector<TableLook::Row>());
    rows.push_back({row_digest(id), xid, rows.empty(), id == "1"});
    look_.rows = rows;
  }
  void count(std::int64_t inserted, std::int64_t updated, std::int64_t deleted) {
    look_.counters = {inserted, updated, deleted};
  }
  LookResult first() const { return judge_table(doubt_, look_, delivered(), {}); }
  std::optional<TableVerdict> verdict() const {
    const LookResult result = first();
    if (result.verdict) return result.verdict;
    return judge_table(doubt_, look_, delivered(), result).verdict;
  }

  Relation relation_{1, {"app", "outbox"}, {{"id", kTextOid}}};
  RecentRows recent_{[](auto) { return std::size_t{0}; }};
  TableDoubt doubt_;
  TableLook look_;
};

TEST_F(TableLookTest, ARowOfADeliveredTransactionCanStillBeMissing) {
  hold("seed", 110);
  hold("later", 110);
  deliver("later", 110);
  count(2, 0, 0);
  EXPECT_EQ(first().verdict, TableVerdict::missing);
}

TEST_F(TableLookTest, AnEmptyTableIsWholeOnlyIfItsCounterAgrees) {
  deliver("a", 110);
  count(1, 0, 1);
  EXPECT_EQ(first().verdict, std::nullopt);
  EXPECT_EQ(verdict(), TableVerdict::whole);
  count(2, 0, 2);
  EXPECT_EQ(verdict(), TableVerdict::unknown);
  look_.counters.reset();
  EXPECT_EQ(verdict(), TableVerdict::unknown);
}

TEST_F(TableLookTest, TheCounterOfABusyTableProvesNothing) {
  const LookResult earlier = first();
  deliver("a", 125);
  count(1, 0, 1);
  EXPECT_EQ(judge_table(doubt_, look_, delivered(), earlier).verdict, TableVerdict::unknown);
}

TEST_F(TableLookTest, ANewTableWhoseFirstRowWasDeliveredIsWholeAtOnce) {
  doubt_.finding.older_rows = true;
  look_.is_untouched = true;
  hold("a", 110);
  deliver("a", 110);
  deliver("a", 110);
  count(1, 0, 0);
  EXPECT_EQ(first().verdict, TableVerdict::whole);
}

TEST_F(TableLookTest, ARowThatSomethingElseExplainsIsNoAlarm) {
  hold("old", 110);
  count(1, 1, 0);
  EXPECT_EQ(verdict(), TableVerdict::unknown) << "updated";
  count(1, 0, 0);
  look_.is_rewritten = true;
  EXPECT_EQ(verdict(), TableVerdict::unknown) << "rewritten";
  look_.is_rewritten = false;
  doubt_.ours_since_xid = 111;
  EXPECT_EQ(verdict(), TableVerdict::unknown) << "read by an earlier process";
  doubt_.ours_since_xid = 80;
  EXPECT_EQ(verdict(), TableVerdict::missing);
}

TEST_F(TableLookTest, ASerialIdOfAnEarlierTableOfThatNameAcquitsNoRow) {
  doubt_.finding.older_rows = true;
  doubt_.created_xid = 110;
  deliver("1", 90);
  hold("1", 110);
  count(1, 0, 0);
  EXPECT_EQ(verdict(), TableVerdict::unknown);
}

TEST_F(TableLookTest, ASerialIdThatIsGivenOutAgainAcquitsNoRow) {
  deliver("1", 105);
  hold("1", 110);
  count(1, 0, 0);
  EXPECT_EQ(verdict(), TableVerdict::whole) << "written in a savepoint";
  count(2, 0, 0);
  EXPECT_EQ(verdict(), TableVerdict::unknown);
}

TEST_F(TableLookTest, ATableThatLostAPartitionIsNotWhole) {
  look_.is_untouched = true;
  look_.files_with_pages = 0;
  look_.has_lost_member = true;
  EXPECT_FALSE(look_.never_had_a_row());
  EXPECT_EQ(verdict(), TableVerdict::unknown);
}

TEST_F(TableLookTest, ABusyListedTableIsNoAlarmForWhatTheProcessBeforeMayHaveSent) {
  doubt_.is_listed = true;
  doubt_.ours_since_xid = 115;
  hold("earlier", 105);
  count(2, 0, 0);
  EXPECT_EQ(verdict(), TableVerdict::missing);
  hold("later", 116);
  deliver("later", 116);
  EXPECT_EQ(verdict(), TableVerdict::unknown);
}

TEST_F(TableLookTest, AnOrdinarySignUpThatCannotBeReadNeedsItsCounter) {
  doubt_.finding.evidence = Evidence::faint;
  look_.rows.reset();
  count(1, 0, 0);
  EXPECT_EQ(verdict(), TableVerdict::unknown);
  deliver("a", 110);
  EXPECT_EQ(verdict(), TableVerdict::whole);
}

TEST_F(TableLookTest, AForgottenRowIsNotMissing) {
  hold("a", 110);
  deliver("a", 110);
  for (std::size_t i = 0; i < RecentRows::kRowsMax; ++i) deliver(std::to_string(i), 111);
  EXPECT_EQ(delivered().own.size(), RecentRows::kRowsMax);
  EXPECT_EQ(verdict(), TableVerdict::unknown);
}

TEST_F(TableLookTest, DeliveredRowsFollowARenamedTable) {
  deliver("a", 110);
  follow({"moved", "outbox"});
  EXPECT_EQ(delivered().own.size(), 1U);
  recent_.follow({});
  EXPECT_FALSE(recent_.of("7"));
}

}  // namespace
}  // namespace outrider
