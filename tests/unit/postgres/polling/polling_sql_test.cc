#include "postgres/polling/polling_sql.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "support/cpp/polled_answers.h"

namespace outrider {
namespace {

using testing::HasSubstr;
using testing::Not;

PollingSql sql_for(const SourceConfig& source) {
  std::vector<ColumnTraits> columns = shipped_polled_columns();
  columns.push_back({"last_error", kTextOid});
  const PolledTable table = *polled_table_of(columns, source);
  return {table, source, 5};
}

TEST(PollingSql, TakesLanesOnlyWhereOrderIsKept) {
  SourceConfig source;
  EXPECT_THAT(sql_for(source).take({7, 8}), HasSubstr("pg_try_advisory_xact_lock("));
  source.polling.ordering = PollingOrder::none;
  const std::string any_order = sql_for(source).take({7, 8});
  EXPECT_THAT(any_order, Not(HasSubstr("pg_try_advisory_xact_lock(")));
  EXPECT_THAT(any_order, HasSubstr("pg_try_advisory_xact_lock_shared("));
  EXPECT_THAT(any_order, HasSubstr("FOR NO KEY UPDATE SKIP LOCKED"));
}

TEST(PollingSql, MarksOrDeletesByOidAndPlaceThroughTheOutboxTable) {
  SourceConfig source;
  const PolledOutcomes outcomes{"7", "", {{"8", {"(0,1)", "(0,2)"}}}, {}};
  EXPECT_THAT(
      sql_for(source).marks(outcomes),
      HasSubstr("(UPDATE public.outbox o SET processed_at = pg_catalog.clock_timestamp() "
                "WHERE o.ctid = ANY ('{\"(0,1)\",\"(0,2)\"}'::tid[]) AND (o.tableoid = '8') "
                "RETURNING 1) SELECT 1 / (pg_catalog.count(*) = 2)::integer"));
  source.polling.on_success = OnPublished::remove;
  EXPECT_THAT(sql_for(source).marks(outcomes),
              HasSubstr("DELETE FROM public.outbox o WHERE o.ctid"));
}

TEST(PollingSql, QuotesWhyARowWasRefusedAsTextThatTheDatabaseTakes) {
  const PolledOutcomes outcomes{
      "7", "", {}, {{"7", "(0,1)", 1, std::chrono::milliseconds(250), "it's \xFF"}}};
  PollingSql sql = sql_for({});
  EXPECT_THAT(sql.marks(outcomes), HasSubstr("last_error = 'it''s \uFFFD' WHERE o.tableoid = '7'"));
  sql.use_ascii();
  EXPECT_THAT(sql.marks(outcomes), HasSubstr("last_error = 'it''s ?' WHERE"));
}

TEST(PollingSql, TellsHowFarFailedMarksCame) {
  EXPECT_EQ(marks_progress({}), MarksProgress::failed);
  EXPECT_EQ(marks_progress({{"in_place"}, {{"t"}}}), MarksProgress::failed);
  EXPECT_EQ(marks_progress({{"in_place"}, {{"f"}}}), MarksProgress::renamed);
  EXPECT_EQ(marks_progress({{"marked"}, {{"1"}}}), MarksProgress::failed);
  EXPECT_EQ(marks_progress({{"begun"}, {{"1"}}}), MarksProgress::committed);
}

TEST(PollingSql, ReadsWhyThereAreNoRows) {
  EXPECT_TRUE(take_gate("paused").paused);
  EXPECT_TRUE(take_gate("log").by_log);
  EXPECT_EQ(take_gate("3,17/0").missed, 0U);
  EXPECT_EQ(take_gate("3/0/800").seen, 800U);
  EXPECT_EQ(take_gate("/12").missed, 12U);
}

}  // namespace
}  // namespace outrider
