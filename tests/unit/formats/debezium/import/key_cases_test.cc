// Each key that docs/reference/debezium.md calls honoured or mapped makes a difference that can be
// seen.
//
// debezium/key_cases.jsonl has one case a line: `key`, `value`, other keys `with` it (null removes
// one), and a text that the outcome `shows` with the key and not without it. The outcome is the
// refusal, or else the native configuration and the records of sample changes. debezium.properties
// is left out of it, since a key may be copied there and never read. A key that needs a server
// names a `test` instead, as FILE::NAME.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <fstream>
#include <map>
#include <sstream>
#include <string>
#include <vector>

#include "base/json.h"
#include "base/text.h"
#include "config/load.h"
#include "formats/debezium/connector_import.h"
#include "formats/debezium/debezium_mapper.h"
#include "formats/debezium/import/connector_keys.h"

namespace outrider::key_cases {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

constexpr const char* kCasesPath = "debezium/key_cases.jsonl";
constexpr const char* kRefused = "refused: ";

struct SampleColumn {
  const char* name;
  std::uint32_t oid;
  const char* type;
  const char* value;  ///< Null: NULL.
  const char* standard = nullptr;
};

constexpr SampleColumn kSample[] = {
    {"id", kTextOid, "text", "e1"},
    {"aggregatetype", kTextOid, "text", "Order"},
    {"aggregateid", kTextOid, "text", "k1"},
    {"type", kTextOid, "text", "Placed"},
    {"payload", kJsonbOid, "jsonb", R"({"a-b": 1, "c": 2, "gone": null, "none": []})"},
    {"other", kTextOid, "text", "another"},
    {"blank", kTextOid, "text", " "},
    {"unset", kTextOid, "text", nullptr, "'standard'::text"},
    {"trace-id", kTextOid, "text", "t1"},
    {"context", kTextOid, "text",
     "traceparent=00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"},
    {"json_context", kTextOid, "text",
     R"({"traceparent": "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"})"},
    {"n", kInt4Oid, "int4", "7"},
    {"at", kTimestampOid, "timestamp", "2026-01-02 03:04:05"},
    {"price", kNumericOid, "numeric", "12.5"},
    {"raw", kByteaOid, "bytea", "\\x01ff"},
    {"cash", 790, "money", "$1.50"},
    {"span", 1186, "interval", "1 day"},
    {"box", 603, "box", "(1,1),(0,0)"},
    {"pairs", 20'000, "hstore", R"("a"=>"b")"},
};

std::string text_of_file(const std::string& path) {
  const std::ifstream file(path);
  std::stringstream text;
  text << file.rdbuf();
  return text.str();
}

std::vector<JsonDom> all_cases() {
  std::vector<JsonDom> cases;
  const std::string text = text_of_file(kCasesPath);
  for (const std::string_view line : split_at(text, '\n')) {
    const std::optional<JsonDom> each = JsonDom::parse(line);
    EXPECT_TRUE(each || line.empty()) << "no JSON: " << line;
    if (each) cases.push_back(*each);
  }
  return cases;
}

std::string connector_of(const JsonDom& one, bool with_key) {
  std::map<std::string, std::string> keys = {
      {"connector.class", "io.debezium.connector.postgresql.PostgresConnector"},
      {"database.hostname", "db"},
      {"database.user", "relay"},
      {"database.dbname", "shop"},
      {"bootstrap.servers", "kafka:9092"},
      {"topic.prefix", "my-shop"},
      {"table.include.list", "public.outbox"},
      {"key.converter", "org.apache.kafka.connect.storage.StringConverter"},
      {"value.converter", "org.apache.kafka.connect.json.JsonConverter"},
      {"transforms", "outbox"},
      {"transforms.outbox.type", "io.debezium.transforms.outbox.EventRouter"}};
  for (const auto& [key, value] : one["with"].members()) {
    keys[key] = value.text();
    if (value.kind() == JsonKind::null) keys.erase(key);
  }
  keys[one["key"].text()] = one["value"].text();
  if (!with_key) keys.erase(one["key"].text());
  std::string text;
  for (const auto& [key, value] : keys) {
    text += (text.empty() ? "{" : ",") + json_quoted(key) + ":" + json_quoted(value);
  }
  return text + "}";
}

std::string without_properties(const std::string& yaml) {
  std::string kept;
  std::size_t depth = std::string::npos;
  for (const std::string_view line : split_at(yaml, '\n')) {
    const std::size_t indent = line.find_first_not_of(' ');
    if (indent == std::string::npos || indent > depth) continue;
    depth = line.substr(indent) == "debezium:" ? indent : std::string::npos;
    kept.append(line).append("\n");
  }
  return kept;
}

std::string line_of(const char* what, const Result<MapOutcome>& mapped, const MappedRow& row) {
  std::string line = std::string(what) + ": ";
  if (!mapped) return line + mapped.error().message + "\n";
  if (*mapped != MapOutcome::event) return line + "dropped\n";
  const auto add = [&line](std::string_view name, std::optional<std::string_view> value) {
    line.append(name).append("=").append(value.value_or("NULL")).append("; ");
  };
  add("topic", row.record.topic);
  add("event", row.event.event_type);
  add("time", std::to_string(row.record.timestamp_ms));
  add("key", row.record.key);
  add("value", row.record.value);
  for (const auto& header : row.record.headers) add(header.name, header.value);
  return line + "\n";
}

std::string records_of(RecordMapper& mapper) {
  Relation relation;
  relation.layout_id = 1;
  relation.name = {"public", "outbox"};
  auto facts = std::make_shared<TableFacts>();
  std::vector<ColumnValue> values;
  for (const SampleColumn& column : kSample) {
    relation.columns.push_back({column.name, column.oid});
    ColumnFacts& fact = facts->columns.emplace_back();
    fact.known = true;
    fact.type.oid = column.oid;
    fact.type.name = column.type;
    if (column.standard != nullptr) fact.default_expression = column.standard;
    values.push_back(column.value == nullptr ? ColumnValue{}
                                             : ColumnValue{ColumnValue::State::text, column.value});
  }
  relation.facts = facts;
  const Relation* const truncated[] = {&relation};
  const RowChange update;
  const RowChange truncate{RowChange::What::truncate, {}, truncated};
  LogicalMessage message;
  message.prefix = "orders";
  message.content = R"({"id":"m","aggregatetype":"M","aggregateid":"k","payload":"p","no":null})";
  const RowContext context{};
  MappedRow row;
  std::string out = line_of("row", mapper.map({&relation, nullptr, values}, context, row), row);
  out += line_of("update", mapper.map({&relation, nullptr, values, &update}, context, row), row);
  out += line_of("truncate", mapper.map({&relation, nullptr, {}, &truncate}, context, row), row);
  return out + line_of("message", mapper.map_message(message, context, row), row);
}

ImportRequest request() {
  ImportRequest made;
  made.find_tables = [](const TableSearch&) -> Result<std::vector<FoundTable>> {
    std::vector<FoundTable> tables(3);
    tables[0].name = {"public", "outbox"};
    tables[1].name = {"public", "second"};
    tables[2].name = {"sales", "outbox"};
    return tables;
  };
  return made;
}

Result<std::string> try_connector(const std::string& connector) {
  OUTRIDER_TRY(const ConnectorImport import, import_connector(connector, request()));
  OUTRIDER_TRY(import.check());
  LoadRequest load;
  load.path = kCasesPath;  // Any file: its text is replaced.
  load.translate = [&import](const std::string&) -> Result<std::string> { return import.yaml; };
  OUTRIDER_TRY(const LoadedConfig loaded, load_config(load));
  const PipelineConfig& pipeline = loaded.config.pipelines.front();
  OUTRIDER_TRY(const auto mapper,
               make_debezium_mapper(pipeline.outbox, pipeline.route, pipeline.debezium, "run"));
  return without_properties(import.yaml) + records_of(*mapper);
}

std::string outcome_of(const JsonDom& one, bool with_key) {
  const Result<std::string> outcome = try_connector(connector_of(one, with_key));
  return outcome ? *outcome : kRefused + outcome.error().message;
}

TEST(KeyCases, EachHonouredOrMappedKeyHasOne) {
  const std::vector<JsonDom> cases = all_cases();
  for (const KeySection& section : key_sections()) {
    for (const KeyRule& rule : section.rules) {
      if (rule.bin != kHonoured && rule.bin != kMapped) continue;
      const auto is_for_rule = [&](const JsonDom& one) {
        const std::string key = one["key"].text();
        return key.starts_with(section.prefix) &&
               find_rule(section.rules, key.substr(section.prefix.size())) == &rule;
      };
      EXPECT_TRUE(std::ranges::any_of(cases, is_for_rule))
          << section.prefix << rule.key << " has no line in tests/" << kCasesPath;
    }
  }
}

TEST(KeyCases, EachShowsWithItsKeyAndNotWithout) {
  for (const JsonDom& one : all_cases()) {
    if (one.has("test")) continue;
    SCOPED_TRACE(one["key"].text());
    const std::string shows = one["shows"].text();
    const std::string outcome = outcome_of(one, true);
    EXPECT_THAT(outcome, HasSubstr(shows));
    EXPECT_THAT(outcome_of(one, false), Not(HasSubstr(shows)));
    // An accidental refusal would quote the value, and pass for its effect.
    if (!one["refused"].is_true()) {
      EXPECT_THAT(outcome, Not(StartsWith(kRefused)));
    }
  }
}

TEST(KeyCases, ANamedTestExistsAndSetsTheKey) {
  for (const JsonDom& one : all_cases()) {
    if (!one.has("test")) continue;
    const std::string key = one["key"].text();
    const std::string test = one["test"].text();
    const std::string source = text_of_file("../" + test.substr(0, test.find("::")));
    // Tests of converters add the prefix themselves.
    constexpr std::string_view kConverter = ".converter.";
    const std::size_t at = key.find(kConverter);
    const std::string own = at == std::string::npos ? key : key.substr(at + kConverter.size());
    EXPECT_NE(source.find(test.substr(test.rfind(':') + 1)), std::string::npos) << test;
    EXPECT_NE(source.find(own), std::string::npos) << test << " does not set " << key;
    // Such a test begins at debezium.properties, so the key has to get there.
    const Result<ConnectorImport> import = import_connector(connector_of(one, true), request());
    ASSERT_TRUE(import) << import.error().message;
    EXPECT_THAT(import->yaml, HasSubstr(key + ": " + json_quoted(one["value"].text())));
  }
}

TEST(KeyCases, SourceTypesAreWarnedOf) {
  for (const std::string key : {"column.propagate.source.type", "datatype.propagate.source.type"}) {
    const std::optional<JsonDom> one = JsonDom::parse(R"({"value": ".*", "key": ")" + key + "\"}");
    const Result<ConnectorImport> import =
        import_connector(connector_of(one.value_or(JsonDom{}), true), {});
    ASSERT_TRUE(import) << import.error().message;
    const auto told = std::ranges::find(import->keys, key, &ImportedKey::key);
    ASSERT_NE(told, import->keys.end());
    EXPECT_TRUE(told->matters);
    EXPECT_THAT(told->note, HasSubstr("__debezium.source.column."));
  }
}

}  // namespace
}  // namespace outrider::key_cases
