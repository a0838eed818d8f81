#include "postgres/cleanup/cleanup_sql.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

#include "core/route/outbox_layout.h"

namespace outrider {
namespace {

using testing::HasSubstr;
using testing::Not;

using Values = std::map<std::string, std::string>;

PipelineConfig config_of(CleanupMethod method, SourceMode mode = SourceMode::wal) {
  PipelineConfig config;
  config.cleanup.retention_ms = 1'000;
  config.cleanup.method = method;
  config.source.mode = mode;
  return config;
}

Values healthy() {
  return {{"number", "0"},          {"recovery", "f"},
          {"may_delete", "t"},      {"may_own", "t"},
          {"owner", "app owner"},   {"time_type", std::to_string(kTimestamptzOid)},
          {"has_processed0", "t"},   {"by_time", "t"},
          {"leaf", "public.old"},   {"pages", "7"},
          {"leaf_oid", "16400"},    {"cutoff", "2026-01-02 00:00:00+00"},
          {"is_default", "f"},      {"table_oid", "16390"},
          {"part_oid", "16400"},    {"now_ms", "0"},
          {"file", "16400"},        {"writes", "0"},
          {"is_young", "f"},        {"ends_at", "2026-01-01 00:00:00+00"},
          {"is_over", "t"},         {"through_root", "f"},
          {"has_receipts", "f"},    {"time_number", "6"},
          {"column_list", ""},      {"has_owners", "f"},
          {"has_processed1", "t"},
          {"relhastriggers", "f"},  {"deletes", "0"}};
}

Result<CleanupFacts> facts_of(const PipelineConfig& config, const Values& values) {
  QueryResult rows;
  rows.rows.emplace_back();
  for (const auto& [name, value] : values) {
    rows.columns.push_back(name);
    rows.rows.front().emplace_back(value);
  }
  return CleanupSql::create(config)->take_facts(rows);
}

std::string hint_without(const std::string& name, const std::string& value) {
  Values values = healthy();
  values["role"] = "relay";
  values[name] = value;
  const auto facts = facts_of(config_of(CleanupMethod::drop_partitions), values);
  return facts ? "nothing is wrong" : facts.error().hint;
}

TEST(CleanupSql, SaysWhatIsInTheWay) {
  EXPECT_THAT(hint_without("recovery", "t"), HasSubstr("at the primary"));
  EXPECT_THAT(hint_without("may_delete", "f"),
              HasSubstr("GRANT SELECT, DELETE ON public.outbox TO relay"));
  EXPECT_THAT(hint_without("may_own", "f"), HasSubstr("run outrider init --apply"));
  EXPECT_THAT(hint_without("time_type", "0"), HasSubstr("cleanup.time_column"));
  EXPECT_THAT(hint_without("by_time", "f"), HasSubstr("method: rows"));
}

TEST(CleanupSql, EndsOnlyPartitionsThatAreOver) {
  const PipelineConfig config = config_of(CleanupMethod::drop_partitions);
  auto facts = facts_of(config, healthy());
  ASSERT_TRUE(facts) << describe(facts.error());
  EXPECT_TRUE(facts->leaves.front().is_over);
  Values grandchild = healthy();
  grandchild["ends_at"] = "";
  facts = facts_of(config, grandchild);
  ASSERT_TRUE(facts);
  EXPECT_FALSE(facts->leaves.front().is_day);
}

TEST(CleanupSql, LeavesOutATableThatHasVanished) {
  PipelineConfig config = config_of(CleanupMethod::rows);
  config.outbox.tables = {"public.gone", "public.outbox"};
  Values second = healthy();
  second["number"] = "1";
  const auto facts = facts_of(config, second);
  ASSERT_TRUE(facts && facts->missing);
  EXPECT_THAT(facts->missing->message, HasSubstr("public.gone does not exist"));
  EXPECT_EQ(facts->tables.at(facts->leaves.at(0).table).name.table, "outbox");
}

TEST(CleanupSql, TakesTheWordOfAPolledRowAlone) {
  const PipelineConfig polled = config_of(CleanupMethod::rows, SourceMode::polling);
  const auto facts = facts_of(polled, healthy());
  ASSERT_TRUE(facts);
  const std::string sql = CleanupSql::create(polled)->remove(
      *facts, facts->leaves.front(), {DueMap::Step::Kind::remove, 0, 64}, {});
  EXPECT_THAT(sql, HasSubstr("o.processed_at < pg_catalog.now()"));
  EXPECT_THAT(sql, Not(HasSubstr("xmin")));
}

}  // namespace
}  // namespace outrider
