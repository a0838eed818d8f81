#include "postgres/schema/init_sql.h"

#include <fstream>
#include <iterator>
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "postgres/client/message_schema.h"

namespace outrider {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

std::vector<InitStatement> statements_of(const PipelineConfig& pipeline,
                                         const InitOptions& options) {
  Result<std::vector<InitStatement>> statements = init_statements(pipeline, options);
  EXPECT_TRUE(statements.has_value()) << describe(statements.error());
  return statements ? *statements : std::vector<InitStatement>{};
}

TEST(InitSql, MakesRoleTablesPublicationAndSlotInThatOrder) {
  PipelineConfig pipeline;
  pipeline.outbox.tables = {"shop.outbox"};
  const auto statements = statements_of(pipeline, {.database = "app"});
  ASSERT_EQ(statements.size(), 12U);
  EXPECT_THAT(statements[0].sql, HasSubstr("CREATE ROLE outrider_relay LOGIN"));
  EXPECT_THAT(statements[1].sql, HasSubstr("GRANT CONNECT ON DATABASE app TO outrider_relay"));
  EXPECT_THAT(statements[2].sql, HasSubstr("CREATE SCHEMA IF NOT EXISTS shop"));
  EXPECT_THAT(statements[3].sql, HasSubstr("CREATE TABLE IF NOT EXISTS shop.outbox"));
  EXPECT_EQ(statements[4].sql,
            "GRANT USAGE ON SCHEMA shop TO outrider_relay;\n"
            "GRANT SELECT ON shop.outbox TO outrider_relay");
  EXPECT_THAT(statements[5].sql, HasSubstr("CREATE SCHEMA IF NOT EXISTS outrider"));
  EXPECT_THAT(statements[6].sql, HasSubstr("CREATE TABLE IF NOT EXISTS outrider.dead_letters"));
  EXPECT_THAT(statements[7].sql, HasSubstr("ON outrider.dead_letters TO outrider_relay"));
  EXPECT_THAT(statements[8].sql, HasSubstr("CREATE TABLE IF NOT EXISTS outrider.pauses"));
  EXPECT_THAT(statements[9].sql, HasSubstr("outrider.owners TO outrider_relay"));
  EXPECT_THAT(statements[10].sql, HasSubstr("CREATE PUBLICATION outrider FOR TABLE shop.outbox"));
  EXPECT_THAT(statements[11].sql, HasSubstr("pg_create_logical_replication_slot('outrider'"));
}

TEST(InitSql, MakesTheDeadLetterTableOnlyWhereItIsUsed) {
  PipelineConfig pipeline;
  pipeline.dead_letters.topic = "dead";
  const Result<std::string> with_topic = init_sql(pipeline, {});
  ASSERT_TRUE(with_topic.has_value());
  EXPECT_THAT(*with_topic, Not(HasSubstr("dead_letters")));
  pipeline.dead_letters = DeadLetterConfig{};
  pipeline.dead_letters.dsn.raw = "host=elsewhere";
  const Result<std::string> elsewhere = init_sql(pipeline, {});
  ASSERT_TRUE(elsewhere.has_value());
  EXPECT_THAT(*elsewhere, Not(HasSubstr("CREATE TABLE IF NOT EXISTS outrider")));
  EXPECT_THAT(*elsewhere, HasSubstr("sql/dead_letters.sql"));
}

std::string file_text(const std::string& path) {
  std::ifstream file(path);
  return {std::istreambuf_iterator<char>(file), {}};
}

TEST(InitSql, MakesTheFunctionsThatSendEventsWhereTheyAreUsed) {
  PipelineConfig pipeline;
  EXPECT_THAT(*init_sql(pipeline, {}), Not(HasSubstr("emit_message")));
  pipeline.outbox.messages.prefixes = {"shop"};
  EXPECT_THAT(*init_sql(pipeline, {}), Not(HasSubstr("emit_message"))) << "their prefix is another";
  pipeline.outbox.messages.prefixes = {"outrider"};
  pipeline.outbox.tables.clear();
  const Result<std::string> script = init_sql(pipeline, {});
  ASSERT_TRUE(script.has_value());
  EXPECT_THAT(*script, HasSubstr(message_functions_sql()));
  EXPECT_THAT(*script, HasSubstr("CREATE PUBLICATION outrider WITH"));
  // The file is for PostgreSQL 12 too, which has to be asked for its random ids.
  std::string file = file_text("../sql/messages.sql");
  const std::string variable = ":new_id";
  ASSERT_NE(file.find(variable), std::string::npos);
  file.replace(file.find(variable), variable.size(), "gen_random_uuid()");
  EXPECT_THAT(file, HasSubstr(message_functions_sql())) << "the file makes the same functions";
}

TEST(InitSql, MakesTheSlotLastAndAlone) {
  const auto statements = statements_of(PipelineConfig{}, {});
  for (std::size_t i = 0; i < statements.size(); ++i) {
    EXPECT_EQ(statements[i].alone, i + 1 == statements.size());
  }
}

TEST(InitSql, GivesTheRoleNoPasswordAndOnlyLetsItReadTheOutbox) {
  const Result<std::string> script = init_sql(PipelineConfig{}, {.database = "app"});
  ASSERT_TRUE(script.has_value());
  EXPECT_THAT(*script, Not(HasSubstr("PASSWORD")));
  EXPECT_THAT(*script, HasSubstr("GRANT SELECT ON public.outbox TO"));
  EXPECT_THAT(*script, Not(::testing::ContainsRegex("(INSERT|UPDATE|DELETE) ON [a-z.]*outbox")));
  EXPECT_THAT(*script, Not(HasSubstr("ON outrider.outbox_dead_letters TO")));
  EXPECT_THAT(*script, Not(HasSubstr("SUPERUSER")));
}

TEST(InitSql, TakesThePluginFromTheConfigurationBeforeTheOption) {
  PipelineConfig pipeline;
  EXPECT_THAT(statements_of(pipeline, {.plugin = Plugin::wal2json}).back().sql,
              HasSubstr("'wal2json'"));
  pipeline.source.plugin = PluginChoice::pgoutput;
  EXPECT_THAT(statements_of(pipeline, {.plugin = Plugin::wal2json}).back().sql,
              HasSubstr("'pgoutput'"));
}

TEST(InitSql, NamesColumnsAsTheMappingDoesAndAddsHeaderColumns) {
  PipelineConfig pipeline;
  pipeline.outbox.columns.payload = "Body";
  pipeline.outbox.headers = {{"tenant", ""}, {"event_type", ""}, {"tenant", "again"}};
  const std::string sql = statements_of(pipeline, {.role = ""}).front().sql;
  EXPECT_THAT(sql, HasSubstr("\"Body\" jsonb"));
  EXPECT_EQ(sql.find("tenant text,"), sql.rfind("tenant text,"));
  EXPECT_EQ(sql.find("event_type text"), sql.rfind("event_type text"));
}

TEST(InitSql, GivesDebeziumsRouterTheTypesThatItAsksFor) {
  using Kind = RouterColumn::Kind;
  PipelineConfig pipeline;
  pipeline.route.router = RouterKind::debezium;
  pipeline.outbox.columns.id = "id";
  pipeline.outbox.columns.payload = "body";
  pipeline.outbox.router_columns = {{"id", "table.field.event.id"},
                                    {"aggregatetype", "route.by.field", Kind::text},
                                    {"aggregateid", "table.field.event.key"},
                                    {"type", "table.field.event.type", Kind::text, true},
                                    {"body", "table.field.event.payload"},
                                    {"created_at", "table.field.event.timestamp", Kind::timestamp},
                                    {"shard", "table.fields.additional.placement"},
                                    {"shard", "table.fields.additional.placement", Kind::integer},
                                    {"tenant", "table.fields.additional.placement"}};
  const std::string sql = statements_of(pipeline, {.role = ""}).front().sql;
  for (const char* column :
       {"  id uuid PRIMARY KEY", "  aggregatetype text NOT NULL,", "  aggregateid text NOT NULL,",
        "  type text NOT NULL,", "  body jsonb,", "  created_at timestamp DEFAULT",
        "  shard integer,", "  tenant text,", "  processed_at timestamptz\n"}) {
    EXPECT_EQ(sql.find(column), sql.rfind(column)) << column;
    EXPECT_THAT(sql, HasSubstr(column));
  }
  EXPECT_THAT(sql, Not(HasSubstr("timestamptz NOT NULL")));
}

TEST(InitSql, LeavesOutWhatIsNotWanted) {
  PipelineConfig without_table;
  without_table.dead_letters.topic = "dead";
  const auto statements =
      statements_of(without_table, {.role = "", .create_tables = false, .create_slot = false});
  ASSERT_EQ(statements.size(), 1U);
  EXPECT_THAT(statements[0].sql, HasSubstr("CREATE PUBLICATION"));
}

TEST(InitSql, KeepsNamesInsideTheirQuotes) {
  PipelineConfig pipeline;
  pipeline.source.publication = "p$outrider$'\"";
  pipeline.outbox.tables = {"\"S\".\"t'x\""};
  const Result<std::string> script = init_sql(pipeline, {.role = "r\"'"});
  ASSERT_TRUE(script.has_value());
  EXPECT_THAT(*script, HasSubstr("DO $outrider_$"));
  EXPECT_THAT(*script, HasSubstr("\"p$outrider$'\"\"\""));
  EXPECT_THAT(*script, HasSubstr("rolname = 'r\"'''"));
}

TEST(InitSql, RefusesATableNameThatIsNone) {
  PipelineConfig pipeline;
  pipeline.outbox.tables = {"a..b"};
  EXPECT_FALSE(init_sql(pipeline, {}).has_value());
  pipeline.outbox.tables.clear();
  EXPECT_FALSE(init_sql(pipeline, {}).has_value());
}

TEST(InitSql, EveryStatementKnowsHowToSeeThatItIsDone) {
  for (const InitStatement& each : statements_of(PipelineConfig{}, {.database = "app"})) {
    EXPECT_THAT(each.present, ::testing::ContainsRegex("^SELECT 1 "))
        << each.purpose;
  }
}

TEST(InitSql, MakesAFailoverSlotOnlyOnRequest) {
  PipelineConfig pipeline;
  EXPECT_THAT(*init_sql(pipeline, {}), Not(HasSubstr("failover")));
  pipeline.source.failover_slot = true;
  EXPECT_THAT(*init_sql(pipeline, {}), HasSubstr("('outrider', 'pgoutput', failover => true)"));
}

}  // namespace
}  // namespace outrider
