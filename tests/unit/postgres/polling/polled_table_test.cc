#include "postgres/polling/polled_table.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "support/cpp/polled_answers.h"

namespace outrider {
namespace {

using testing::HasSubstr;

Result<PolledTable> taken(const std::string& missing, const SourceConfig& source = {},
                          const std::vector<ColumnTraits>& added = {}) {
  std::vector<ColumnTraits> columns = shipped_polled_columns();
  std::erase_if(columns, [&](const ColumnTraits& column) { return column.name == missing; });
  columns.insert(columns.end(), added.begin(), added.end());
  return polled_table_of(columns, source);
}

TEST(PolledTable, KnowsTheShippedTable) {
  const auto table = taken("", {}, {{"created_at", kTimestamptzOid}});
  ASSERT_TRUE(table) << describe(table.error());
  EXPECT_EQ(table->table.columns[table->key.value()].name, "aggregate_id");
  EXPECT_TRUE(table->exact_order());
  EXPECT_TRUE(table->time);
  EXPECT_FALSE(table->book.last_error);
}

TEST(PolledTable, NamesTheStatementThatAddsWhatIsMissing) {
  PollingFacts facts;
  facts.may_mark = true;
  EXPECT_THAT(judge_polling(*taken("retry_after"), facts, {}).error().hint,
              HasSubstr("ALTER TABLE public.outbox ADD COLUMN retry_after timestamptz"));
  EXPECT_THAT(taken("number").error().hint, HasSubstr("IDENTITY (CACHE 1)"));
  EXPECT_THAT(taken("processed_at").error().hint, HasSubstr("ADD COLUMN processed_at"));
}

TEST(PolledTable, WithoutNumberGoesByASerialColumnOrElseByTimeWithAWarning) {
  const ColumnTraits time{"created_at", kTimestamptzOid};
  ColumnTraits serial{.name = "n", .type = kInt4Oid, .is_serial = true};
  EXPECT_EQ(taken("number", {}, {time, serial})->order.name, "created_at") << "n comes in blocks";
  EXPECT_EQ(taken("number", {}, {serial})->order.name, "n");
  serial.sequence_cache = 1;
  EXPECT_EQ(taken("number", {}, {time, serial})->order.name, "n");
  const auto table = taken("number", {}, {time});
  ASSERT_TRUE(table);
  EXPECT_TRUE(table->has_ties());
  PollingFacts facts;
  facts.has_index = facts.has_refused = true;
  EXPECT_FALSE(polling_warnings(*table, facts, {}).empty());
  SourceConfig misspelt;
  misspelt.polling.order_by = "numero";
  EXPECT_FALSE(taken("", misspelt, {time}));
}

TEST(PolledTable, CountsAttemptsAsFarAsTheirTypeAllows) {
  const auto limit = [](std::uint32_t type, std::int32_t typmod) {
    return taken("attempts", {}, {{"attempts", type, typmod}})->book.attempts_limit();
  };
  EXPECT_EQ(limit(kInt2Oid, -1), 32'767);
  EXPECT_EQ(limit(kNumericOid, (3 << 16) + 1 + 4), 99);  // numeric(3,1)
  EXPECT_EQ(limit(kNumericOid, (40 << 16) + 4), 2'147'483'647);
}

TEST(PolledTable, RefusesWhatWouldLoseOrderOrMarks) {
  auto table = taken("");
  ASSERT_TRUE(table);
  PollingFacts facts;
  facts.may_mark = true;
  EXPECT_TRUE(judge_polling(*table, facts, {}));
  table->order.sequence_cache = 20;
  EXPECT_THAT(judge_polling(*table, facts, {}).error().hint, HasSubstr("SET CACHE 1"));
  SourceConfig any_order;
  any_order.polling.ordering = PollingOrder::none;
  EXPECT_TRUE(judge_polling(*table, facts, any_order));
  facts.may_mark = false;
  EXPECT_THAT(judge_polling(*table, facts, any_order).error().hint, HasSubstr("GRANT"));
  facts.in_recovery = true;
  EXPECT_EQ(judge_polling(*table, facts, any_order).error().kind, ErrorKind::transient);
}

}  // namespace
}  // namespace outrider
