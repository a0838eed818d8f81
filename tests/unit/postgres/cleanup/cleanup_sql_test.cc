#include "postgres/cleanup/cleanup_sql.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

#include "outrider/route/outbox_layout.h"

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
  return {{"number", "0"},        {"recovery", "f"},
          {"may_delete", "t"},    {"may_own", "t"},
          {"owner", "app owner"}, {"time_type", std::to_string(kTimestamptzOid)},
          {"has_processed", "t"}, {"partition_key", "RANGE (created_at)"},
          {"leaf", "public.old"}, {"pages", "7"},
          {"leaf_oid", "16400"},  {"since_xid", "700"},
          {"is_default", "f"},    {"is_child", "t"},
          {"has_end", "t"},       {"is_over", "t"},
          {"through_root", "f"},  {"has_refusals", "f"}};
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
  values[name] = value;
  const auto facts = facts_of(config_of(CleanupMethod::drop_partitions), values);
  return facts ? "nothing is wrong" : facts.error().hint;
}

TEST(CleanupSql, SaysWhatIsInTheWay) {
  EXPECT_THAT(hint_without("recovery", "t"), HasSubstr("at the primary"));
  EXPECT_THAT(hint_without("may_delete", "f"),
              HasSubstr("GRANT SELECT, DELETE ON public.outbox TO"));
  EXPECT_THAT(hint_without("may_own", "f"), HasSubstr("GRANT \"app owner\" TO"));
  EXPECT_THAT(hint_without("time_type", "0"), HasSubstr("cleanup.time_column"));
  EXPECT_THAT(hint_without("partition_key", "HASH (id)"), HasSubstr("method: rows"));
}

TEST(CleanupSql, EndsOnlyPartitionsThatAreOver) {
  const PipelineConfig config = config_of(CleanupMethod::drop_partitions);
  auto facts = facts_of(config, healthy());
  ASSERT_TRUE(facts) << describe(facts.error());
  EXPECT_TRUE(facts->leaves.front().is_over);
  Values grandchild = healthy();
  grandchild["is_child"] = "f";
  facts = facts_of(config, grandchild);
  ASSERT_TRUE(facts);
  EXPECT_FALSE(facts->leaves.front().is_day);
}

TEST(CleanupSql, TakesTheWordOfAPolledRowAlone) {
  const PipelineConfig polled = config_of(CleanupMethod::rows, SourceMode::polling);
  const auto facts = facts_of(polled, healthy());
  ASSERT_TRUE(facts);
  const std::string sql =
      CleanupSql::create(polled)->remove(*facts, facts->leaves.front(), 0, 64, {});
  EXPECT_THAT(sql, HasSubstr("o.processed_at < pg_catalog.now()"));
  EXPECT_THAT(sql, Not(HasSubstr("xmin")));
}

}  // namespace
}  // namespace outrider
