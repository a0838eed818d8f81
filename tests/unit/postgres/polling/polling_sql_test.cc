#include "postgres/polling/polling_sql.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace outrider {
namespace {

using testing::HasSubstr;
using testing::Not;

PollingSql sql_for(const SourceConfig& source) {
  PolledTable table;
  table.table.name = {"public", "outbox"};
  table.table.columns = {{"id", kUuidOid}, {"aggregate_id", kTextOid}};
  table.key = 1;
  table.exact_order = true;
  table.has_last_error = true;
  return {table, source, 5};
}

TEST(PollingSql, TakesLanesOnlyWhereOrderIsKept) {
  SourceConfig source;
  EXPECT_THAT(sql_for(source).take(7, 8), HasSubstr("pg_try_advisory_xact_lock("));
  source.polling.ordering = PollingOrder::none;
  const std::string any_order = sql_for(source).take(7, 8);
  EXPECT_THAT(any_order, Not(HasSubstr("pg_try_advisory_xact_lock(")));
  EXPECT_THAT(any_order, HasSubstr("pg_try_advisory_xact_lock_shared("));
  EXPECT_THAT(any_order, HasSubstr("FOR NO KEY UPDATE SKIP LOCKED"));
}

TEST(PollingSql, MarksOrDeletesByPlace) {
  SourceConfig source;
  EXPECT_EQ(sql_for(source).publish("public.outbox", {"(0,1)", "(0,2)"}),
            "WITH marked AS (UPDATE ONLY public.outbox SET processed_at = "
            "pg_catalog.clock_timestamp() WHERE ctid = ANY ('{\"(0,1)\",\"(0,2)\"}'::tid[]) "
            "RETURNING 1) SELECT 1 / (pg_catalog.count(*) = 2)::integer FROM marked");
  source.polling.on_success = OnPublished::remove;
  EXPECT_THAT(sql_for(source).publish("public.outbox", {"(0,1)"}),
              HasSubstr("DELETE FROM ONLY public.outbox WHERE ctid"));
}

TEST(PollingSql, QuotesWhyARowWasRefused) {
  EXPECT_THAT(
      sql_for({}).refuse("public.outbox", "(0,1)", std::chrono::milliseconds(250), "it's so"),
      HasSubstr("last_error = 'it''s so' WHERE ctid = '(0,1)'::tid"));
}

TEST(PollingSql, ReadsWhyThereAreNoRows) {
  EXPECT_TRUE(take_gate("paused").paused);
  EXPECT_TRUE(take_gate("log").by_log);
  EXPECT_EQ(take_gate("3,17/0").missed, 0U);
  EXPECT_EQ(take_gate("/12").missed, 12U);
}

}  // namespace
}  // namespace outrider
