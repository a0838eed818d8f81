#include "formats/debezium/debezium_mapper.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "core/model/table_facts.h"

namespace outrider {
namespace {

using State = ColumnValue::State;
using Properties = std::map<std::string, std::string>;

ColumnFacts facts_of(std::uint32_t oid, const char* name, bool not_null) {
  ColumnFacts facts;
  facts.known = true;
  facts.not_null = not_null;
  facts.type.oid = oid;
  facts.type.name = name;
  return facts;
}

class DebeziumMapperTest : public testing::Test {
 protected:
  DebeziumMapperTest() {
    relation.layout_id = 1;
    relation.name = {"public", "outbox"};
    relation.columns = {
        {"id", kUuidOid},      {"aggregatetype", kVarcharOid}, {"aggregateid", kVarcharOid},
        {"type", kVarcharOid}, {"payload", kJsonbOid},         {"n", kInt4Oid}};
    auto facts = std::make_shared<TableFacts>();
    facts->columns = {
        facts_of(kUuidOid, "uuid", true),       facts_of(kVarcharOid, "varchar", true),
        facts_of(kVarcharOid, "varchar", true), facts_of(kVarcharOid, "varchar", true),
        facts_of(kJsonbOid, "jsonb", false),    facts_of(kInt4Oid, "int4", false)};
    relation.facts = std::move(facts);
    values = {text("da8d6de6-3b77-45ff-8f44-57db55a7a06c"),
              text("User"),
              text("10711fa5"),
              text("UserCreated"),
              text("{\"a\": 1}"),
              text("7")};
    context.commit_time = WallTime(std::chrono::milliseconds(1'700'000'000'123));
  }

  static ColumnValue text(std::string_view value) { return {State::text, value}; }

  static Properties defaults() {
    return {{"topic.prefix", "srv"},
            {"transforms", "outbox"},
            {"transforms.outbox.type", "io.debezium.transforms.outbox.EventRouter"},
            {"key.converter", "org.apache.kafka.connect.storage.StringConverter"},
            {"value.converter", "org.apache.kafka.connect.storage.StringConverter"}};
  }

  void make(const Properties& changed = {}) {
    DebeziumConfig config{defaults()};
    for (const auto& [key, value] : changed) config.properties[key] = value;
    auto made = make_debezium_mapper(outbox, {}, config, "run");
    ASSERT_TRUE(made) << made.error().message;
    mapper = std::move(*made);
  }

  Result<MapOutcome> map() { return mapper->map(Insert{&relation, nullptr, values}, context, row); }

  /// ALTER TABLE: the column gets this type, or is there from now on.
  void set_column(const char* name, std::uint32_t oid, const char* type, const char* value) {
    auto facts = std::make_shared<TableFacts>(*relation.facts);
    std::size_t at = 0;
    while (at < relation.columns.size() && relation.columns[at].name != name) ++at;
    relation.columns.resize(std::max(relation.columns.size(), at + 1));
    relation.columns[at] = {name, oid};
    facts->columns.resize(relation.columns.size());
    facts->columns[at] = facts_of(oid, type, false);
    relation.facts = std::move(facts);
    ++relation.layout_id;
    values.resize(relation.columns.size());
    values[at] = text(value);
  }

  void drop_column() {
    auto facts = std::make_shared<TableFacts>(*relation.facts);
    facts->columns.pop_back();
    relation.facts = std::move(facts);
    relation.columns.pop_back();
    values.pop_back();
    ++relation.layout_id;
  }

  std::string value_of_row() {
    const Result<MapOutcome> mapped = map();
    if (!mapped) return mapped.error().message;
    return std::string(row.record.value.value_or("NULL"));
  }

  OutboxConfig outbox;
  Relation relation;
  std::vector<ColumnValue> values;
  RowContext context;
  MappedRow row;
  std::unique_ptr<RecordMapper> mapper;
};

TEST_F(DebeziumMapperTest, SendsWhatDebeziumSends) {
  make({{"transforms.outbox.table.fields.additional.placement", "n:header,n:partition"}});
  ASSERT_EQ(map().value(), MapOutcome::event);
  EXPECT_EQ(row.event.table, "public.outbox");
  EXPECT_EQ(row.event.event_type, "UserCreated");
  EXPECT_EQ(row.event.aggregate_id, "10711fa5");
  EXPECT_EQ(row.record.topic, "outbox.event.User");
  EXPECT_EQ(row.record.key, "10711fa5");
  EXPECT_EQ(row.record.value, "{\"a\": 1}");
  EXPECT_EQ(row.record.timestamp_ms, 1'700'000'000'123);
  EXPECT_EQ(row.record.partition, 7);
  const std::pair<std::string_view, std::string_view> headers[] = {
      {"__debezium.context.connectorLogicalName", "srv"}, {"__debezium.context.taskId", "0"},
      {"__debezium.context.connectorName", "postgresql"}, {"__debezium.context.runId", "run"},
      {"id", "da8d6de6-3b77-45ff-8f44-57db55a7a06c"},     {"n", "7"}};
  ASSERT_EQ(row.record.headers.size(), std::size(headers));
  for (std::size_t i = 0; i < std::size(headers); ++i) {
    EXPECT_EQ(row.record.headers[i].name, headers[i].first);
    EXPECT_EQ(row.record.headers[i].value, headers[i].second);
  }
}

TEST_F(DebeziumMapperTest, KeepsTopicsAtTheirAddress) {
  make();
  ASSERT_TRUE(map());
  const char* address = row.record.topic.data();
  values[1] = text("Order");
  ASSERT_TRUE(map());
  values[1] = text("User");
  ASSERT_TRUE(map());
  EXPECT_EQ(row.record.topic.data(), address);
}

TEST_F(DebeziumMapperTest, FollowsAnEnvelopeColumnThatIsAltered) {
  const std::string router = "transforms.outbox.";
  for (const char* version : {"", "v"}) {
    Properties properties = {
        {"value.converter", "org.apache.kafka.connect.json.JsonConverter"},
        {router + "table.fields.additional.placement", "n:envelope,later:envelope"},
        {router + "table.field.additional.missing", "ignore"}};
    if (*version != '\0') properties[router + "table.field.event.schema.version"] = version;
    make(properties);
    set_column("v", kInt4Oid, "int4", "1");
    set_column("n", kInt4Oid, "int4", "7");
    EXPECT_NE(value_of_row().find(R"("int32","optional":true,"field":"n"})"), std::string::npos);
    set_column("n", kInt8Oid, "int8", "3000000000");
    EXPECT_NE(value_of_row().find(R"("int64","optional":true,"field":"n"})"), std::string::npos);
    EXPECT_NE(value_of_row().find(R"("n":3000000000)"), std::string::npos);
    set_column("n", kVarcharOid, "varchar", "many");
    EXPECT_NE(value_of_row().find(R"("n":"many")"), std::string::npos);
    set_column("later", kVarcharOid, "varchar", "new");
    EXPECT_NE(value_of_row().find(R"("later":"new")"), std::string::npos);
    drop_column();
  }
}

TEST_F(DebeziumMapperTest, LeavesOtherTablesAlone) {
  make();
  relation.name.table = "customers";
  EXPECT_EQ(map().value(), MapOutcome::not_outbox);
}

TEST_F(DebeziumMapperTest, RefusesWhatKafkaWouldRefuse) {
  make({{"transforms.outbox.table.fields.additional.placement", "n:partition"}});
  values[5] = text("-1");
  ASSERT_FALSE(map());
  EXPECT_EQ(map().error().kind, ErrorKind::poison);
  values[5] = ColumnValue{};
  ASSERT_TRUE(map());
  values[1] = text("a b");
  ASSERT_FALSE(map());
  EXPECT_NE(map().error().message.find("public.outbox"), std::string::npos);
}

TEST_F(DebeziumMapperTest, AnUpdateOfTheKeyIsAnEventAndOthersAreNone) {
  make();
  auto facts = std::make_shared<TableFacts>(*relation.facts);
  facts->columns[0].in_key = true;
  relation.facts = std::move(facts);
  std::vector<ColumnValue> old_values(values.size());
  RowChange change{RowChange::What::update, {}, {}};
  const Insert update{&relation, nullptr, values, &change};
  EXPECT_EQ(mapper->map(update, context, row).value(), MapOutcome::not_outbox);
  old_values[0] = values[0];
  change.old_values = old_values;
  EXPECT_EQ(mapper->map(update, context, row).value(), MapOutcome::not_outbox);
  old_values[0] = text("da8d6de6-3b77-45ff-8f44-57db55a7a06d");
  ASSERT_EQ(mapper->map(update, context, row).value(), MapOutcome::event);
  EXPECT_EQ(row.record.headers.at(0).name, "__debezium.oldkey");
  EXPECT_EQ(row.record.headers.at(0).value, R"({"id":"da8d6de6-3b77-45ff-8f44-57db55a7a06d"})");
  EXPECT_EQ(row.record.headers.size(), 6U);
  make({{"transforms.outbox.table.op.invalid.behavior", "fatal"}});
  old_values[0] = values[0];
  EXPECT_FALSE(mapper->map(update, context, row));
}

TEST_F(DebeziumMapperTest, ATruncateFailsOnlyWhereItIsNotSkipped) {
  const Relation* const tables[] = {&relation};
  const RowChange change{RowChange::What::truncate, {}, tables};
  const Insert truncate{&relation, nullptr, {}, &change};
  make();
  EXPECT_EQ(mapper->map(truncate, context, row).value(), MapOutcome::not_outbox);
  make({{"skipped.operations", "none"}});
  EXPECT_FALSE(mapper->map(truncate, context, row));
}

TEST_F(DebeziumMapperTest, MapsALetterByTheFactsOfItsTable) {
  make();
  const std::shared_ptr<const TableFacts> facts = std::exchange(relation.facts, nullptr);
  EXPECT_FALSE(map());
  relation.facts = facts;
  EXPECT_TRUE(map());
  relation.facts = nullptr;
  relation.layout_id = 9;
  EXPECT_TRUE(map());
}

TEST_F(DebeziumMapperTest, MapsMessagesThatTheConnectorDecodes) {
  make({{"transforms", "decode,outbox"},
        {"transforms.decode.type",
         "io.debezium.connector.postgresql.transforms.DecodeLogicalDecodingMessageContent"},
        {"message.prefix.include.list", "outbox"}});
  LogicalMessage message;
  message.transactional = true;
  message.prefix = "outbox";
  message.content = R"({"id":"1","aggregatetype":"User","aggregateid":"k","payload":"x"})";
  ASSERT_EQ(mapper->map_message(message, context, row).value(), MapOutcome::event);
  EXPECT_EQ(row.event.table, "message:outbox");
  EXPECT_EQ(row.record.topic, "outbox.event.User");
  EXPECT_EQ(row.record.value, "x");
  EXPECT_EQ(row.record.headers.size(), 1U);
  message.content = "no JSON";
  EXPECT_FALSE(mapper->map_message(message, context, row));
  message.prefix = "other";
  EXPECT_EQ(mapper->map_message(message, context, row).value(), MapOutcome::not_outbox);
}

TEST_F(DebeziumMapperTest, HasTheConvertersOfAWorkerWhereTheConnectorNamesNone) {
  DebeziumConfig config{defaults()};
  config.properties.erase("key.converter");
  mapper = make_debezium_mapper(outbox, {}, config, "run").value();
  ASSERT_TRUE(map());
  EXPECT_EQ(row.record.key,
            R"({"schema":{"type":"string","optional":false},"payload":"10711fa5"})");
}

TEST_F(DebeziumMapperTest, NamesKeyAndPatternWhereOneIsWrong) {
  const std::string regex_router = "org.apache.kafka.connect.transforms.RegexRouter";
  const auto refusal = [this](const Properties& changed) {
    DebeziumConfig config{defaults()};
    for (const auto& [key, value] : changed) config.properties[key] = value;
    const auto made = make_debezium_mapper(outbox, {}, config, "run");
    return made ? std::string() : made.error().message;
  };
  for (const char* key : {"column.include.list", "column.exclude.list",
                          "message.prefix.include.list", "message.prefix.exclude.list"}) {
    EXPECT_EQ(refusal({{key, "a, (b"}}),
              std::string(key) + " \"(b\": missing closing parenthesis at its end");
  }
  EXPECT_EQ(
      refusal({{"transforms.outbox.route.topic.regex", "a**"}}),
      "route.topic.regex \"a**\": quantifier does not follow a repeatable item at character 3");
  EXPECT_EQ(refusal({{"transforms", "outbox,rr"},
                     {"transforms.rr.type", regex_router},
                     {"transforms.rr.regex", "[x"},
                     {"transforms.rr.replacement", "y"}}),
            "transforms.rr.regex \"[x\": missing terminating ] for character class at its end");
  EXPECT_NE(refusal({{"column.exclude.list", ".*\\.payload"}}).find("leaves out public.outbox.pay"),
            std::string::npos);
  EXPECT_NE(refusal({{"transforms.outbox.predicate", "p"}}).find("transforms.outbox.predicate"),
            std::string::npos);
}

TEST_F(DebeziumMapperTest, RefusesAnIncompleteConnector) {
  for (const char* key : {"topic.prefix", "transforms"}) {
    DebeziumConfig config{defaults()};
    config.properties.erase(key);
    const auto made = make_debezium_mapper(outbox, {}, config, "run");
    ASSERT_FALSE(made) << key;
    EXPECT_EQ(made.error().kind, ErrorKind::configuration);
    EXPECT_NE(made.error().message.find(key), std::string::npos);
  }
}

TEST(MakeRunId, IsATimeOrderedUuid) {
  const WallTime now{std::chrono::milliseconds(0x01A22D9BC7AFLL)};
  const std::string id = make_run_id(now);
  EXPECT_EQ(id.size(), 36U);
  EXPECT_EQ(id.substr(0, 15), "01a22d9b-c7af-7");
  EXPECT_NE(id, make_run_id(now));
}

}  // namespace
}  // namespace outrider
