#include "postgres/polling/polled_table.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace outrider {
namespace {

using testing::HasSubstr;

QueryResult columns_without(const std::string& missing) {
  QueryResult rows{{"number", "listed_children", "partitioned", "readable", "attname", "atttypid",
                    "atttypmod", "key_position"},
                   {}};
  const std::vector<std::pair<std::string, std::uint32_t>> all = {
      {"id", kUuidOid},           {"aggregate_type", kTextOid},
      {"aggregate_id", kTextOid}, {"event_type", kTextOid},
      {"payload", kJsonbOid},     {"created_at", kTimestamptzOid},
      {"attempts", kInt4Oid},     {"processed_at", kTimestamptzOid},
      {"number", kInt8Oid},       {"retry_after", kTimestamptzOid}};
  for (const auto& [name, type] : all) {
    if (name != missing) {
      rows.rows.push_back({"0", "", "f", "t", name, std::to_string(type), "-1",
                           name == "id" ? std::optional<std::string>("1") : std::nullopt});
    }
  }
  return rows;
}

Result<PolledTable> taken(const std::string& missing, const SourceConfig& source = {}) {
  return take_polled_table(columns_without(missing), {"public", "outbox"}, source, {}, {});
}

TEST(PolledTable, KnowsTheShippedTable) {
  const auto table = taken("");
  ASSERT_TRUE(table) << describe(table.error());
  EXPECT_EQ(table->table.columns[table->key.value()].name, "aggregate_id");
  EXPECT_TRUE(table->exact_order);
  EXPECT_TRUE(table->has_created_at);
  EXPECT_FALSE(table->has_last_error);
}

TEST(PolledTable, NamesTheStatementThatAddsWhatIsMissing) {
  EXPECT_THAT(taken("retry_after").error().hint,
              HasSubstr("ALTER TABLE public.outbox ADD COLUMN retry_after timestamptz"));
  EXPECT_THAT(taken("number").error().hint, HasSubstr("IDENTITY (CACHE 1)"));
  SourceConfig by_time;
  by_time.polling.order_by = "created_at";
  const auto table = taken("number", by_time);
  ASSERT_TRUE(table);
  EXPECT_FALSE(table->exact_order);
  PollingFacts facts;
  facts.has_index = facts.has_refused = true;
  EXPECT_FALSE(polling_warnings(*table, facts, by_time).empty());
}

TEST(PolledTable, RefusesWhatWouldLoseOrderOrMarks) {
  const auto table = taken("");
  ASSERT_TRUE(table);
  PollingFacts facts;
  facts.may_mark = true;
  facts.sequence_cache = 1;
  EXPECT_TRUE(judge_polling(*table, facts, {}));
  facts.sequence_cache = 20;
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
