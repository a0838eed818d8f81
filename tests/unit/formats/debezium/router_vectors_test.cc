// Every recorded input of the real router, against ours. A configuration that we refuse at start
// and the real one only when a row meets the fault counts as the same.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>

#include "formats/debezium/connect/connect_json.h"
#include "formats/debezium/connect/converter.h"
#include "formats/debezium/connect/converter_factory.h"
#include "formats/debezium/message_content.h"
#include "formats/debezium/outbox_router.h"
#include "unit/formats/debezium/router_vectors.h"

namespace outrider {
namespace {

using vectors::text_at;

/// The recorded names of converters, as a connector would be set up for them.
DebeziumProperties converter_properties(const std::string& name) {
  const std::string json = "org.apache.kafka.connect.json.JsonConverter";
  const std::string text = "org.apache.kafka.connect.storage.StringConverter";
  const std::string binary = "io.debezium.converters.BinaryDataConverter";
  static const std::map<std::string, DebeziumProperties> kAll = {
      {"String", {{"c", text}}},
      {"JsonOff", {{"c", json}, {"c.schemas.enable", "false"}}},
      {"JsonOn", {{"c", json}}},
      {"JsonOffNumeric",
       {{"c", json}, {"c.schemas.enable", "false"}, {"c.decimal.format", "NUMERIC"}}},
      {"JsonOffKeepNull",
       {{"c", json}, {"c.schemas.enable", "false"}, {"c.replace.null.with.default", "false"}}},
      {"Binary", {{"c", binary}}},
      {"BinaryJsonOff",
       {{"c", binary},
        {"c.delegate.converter.type", json},
        {"c.delegate.converter.type.schemas.enable", "false"}}},
      {"BinaryString", {{"c", binary}, {"c.delegate.converter.type", text}}},
      {"ByteArray", {{"c", "org.apache.kafka.connect.converters.ByteArrayConverter"}}},
      {"Simple", {{"c", "org.apache.kafka.connect.storage.SimpleHeaderConverter"}}},
  };
  return kAll.at(name);
}

bool same_bytes(const JsonNode& expected, const std::optional<std::string_view>& bytes) {
  if (expected.kind == JsonNode::Kind::null || !bytes) {
    return expected.kind == JsonNode::Kind::null && !bytes;
  }
  if (expected.kind == JsonNode::Kind::string) return expected.text == *bytes;
  if (const JsonNode* digits = expected.find("hex")) return from_hex(digits->text) == *bytes;
  // The pattern names the place of a number that is another one each time.
  std::string text(*bytes);
  for (std::size_t at = text.find("[B@"); at != std::string::npos; at = text.find("[B@", at + 1)) {
    const std::size_t end = text.find_first_not_of("0123456789abcdef", at + 3);
    text.replace(at + 3, std::min(end, text.size()) - at - 3, "<hash>");
  }
  return text == text_at(expected, "pattern");
}

class Comparison {
 public:
  Comparison(const JsonNode& file, const JsonNode& expected) : file_(file), expected_(expected) {}

  /// Empty if all is alike.
  std::string differences(const RoutedRecord& record) {
    compare("topic", text_at(expected_, "topic"), std::string(record.topic));
    compare("partition", number("partition"), as_text(record.partition));
    compare("timestamp", number("timestamp"), as_text(record.timestamp_ms));
    compare_schema(0, record.key);
    compare_schema(1, record.value);
    compare_bytes("key", Converter::Role::key, record.key);
    compare_bytes("value", Converter::Role::value, record.value);
    const JsonNode& names = *expected_.find("names");
    compare("headers", std::to_string(names.items.size()), std::to_string(record.headers.size()));
    for (std::size_t i = 0; i < std::min(names.items.size(), record.headers.size()); ++i) {
      compare("header", names.items[i].text, std::string(record.headers[i].name));
      compare_schema(i + 2, record.headers[i].datum);
      compare_header(i, record.headers[i].datum);
    }
    return said_;
  }

 private:
  template <typename Number>
  static std::string as_text(const std::optional<Number>& value) {
    return value ? std::to_string(*value) : "none";
  }
  std::string number(const char* name) const {
    const JsonNode* found = expected_.find(name);
    return found == nullptr ? "none" : std::to_string(vectors::integer_of(*found));
  }
  void compare(const std::string& what, const std::string& expected, const std::string& actual) {
    if (expected != actual) said_ += what + ": expected " + expected + ", is " + actual + "\n";
  }
  void compare_schema(std::size_t index, const ConnectDatum& datum) {
    const std::int64_t expected = expected_.find("schemas")->items[index].integer;
    std::string text;
    if (datum.schema != nullptr && !put_json_schema(*datum.schema, {}, text)) text = "fails";
    compare(
        "schema " + std::to_string(index),
        expected < 0 ? "" : file_.find("schemas")->items[static_cast<std::size_t>(expected)].text,
        text);
  }
  void compare_one(const std::string& what, const std::string& converter, Converter::Role role,
                   const JsonNode& expected, const ConnectDatum& datum) {
    auto made = make_converter(converter_properties(converter), "c", role);
    ASSERT_TRUE(made) << made.error().message;
    const auto bytes = (*made)->convert(datum.schema, *datum.value);
    const bool fails = expected.kind == JsonNode::Kind::boolean;
    if (bytes.has_value() == !fails && (fails || same_bytes(expected, *bytes))) return;
    said_ += what + " by " + converter + ": expected " + expected.text + ", is " +
             (!bytes ? bytes.error().message : std::string(bytes->value_or("null"))) + "\n";
  }
  void compare_bytes(const char* part, Converter::Role role, const ConnectDatum& datum) {
    for (const auto& [converter, expected] : expected_.find(part)->members) {
      compare_one(part, converter, role, expected, datum);
    }
  }
  void compare_header(std::size_t index, const ConnectDatum& datum) {
    for (const auto& [converter, all] : expected_.find("headers")->members) {
      compare_one("header " + std::to_string(index), converter, Converter::Role::header,
                  all.items[index], datum);
    }
  }

  const JsonNode& file_;
  const JsonNode& expected_;
  std::string said_;
};

/// The row, or nothing where the vector's change has none.
std::optional<ConnectStruct> row_of(const JsonNode& record) {
  const JsonNode* columns = record.find("columns");
  if (columns == nullptr || record.find("after") == nullptr) return std::nullopt;
  auto schema = std::make_shared<ConnectSchema>();
  schema->type = ConnectType::structure;
  if (const JsonNode* name = record.find("row_schema")) schema->name = name->text;
  ConnectStruct row;
  for (const JsonNode& column : columns->items) {
    schema->fields.push_back({text_at(column, "name"), vectors::schema_of(column)});
    row.values.push_back(vectors::value_of(schema->fields.back().schema, *column.find("value")));
  }
  row.schema = std::move(schema);
  return row;
}

struct Counts {
  int vectors = 0;
  int failed = 0;
};

class Player {
 public:
  Player(const JsonNode& file, const JsonNode& vector, Counts& counts)
      : file_(file), vector_(vector), counts_(counts) {
    DebeziumProperties properties;
    for (const auto& [key, value] : vector.find("config")->members) properties[key] = value.text;
    Result<OutboxRouter> router = OutboxRouter::create(properties);
    if (!router) {
      refusal_ = router.error().message;
      // The real one finds a bad replacement when it first replaces; this one tells when.
      properties["route.topic.replacement"] = "!";
      router = OutboxRouter::create(properties);
    }
    if (router) router_ = std::move(*router);
  }

  void play() {
    ++counts_.vectors;
    const bool refused = vector_.find("refused") != nullptr;
    if (refused && refusal_.empty()) fail("started, and the real one does not");
    if (refused) return;
    for (const JsonNode& record : vector_.find("records")->items) play(record);
  }

 private:
  void fail(const std::string& what) {
    ++counts_.failed;
    ADD_FAILURE() << text_at(vector_, "id") << ": " << what;
  }

  void play(const JsonNode& record) {
    const JsonNode& outcomes = *record.find("outcomes");
    const std::string expected = text_at(outcomes.items.front(), "result");
    std::string said = outcome(record, outcomes);
    if (said.empty()) return;
    fail("expected " + expected + "\n" + said);
  }

  /// Empty if the outcome is the recorded one.
  std::string outcome(const JsonNode& record, const JsonNode& outcomes) {
    const std::string expected = text_at(outcomes.items.front(), "result");
    if (vector_.find("decode") != nullptr) return decoded(record, outcomes, expected);
    // Records of others than the table never come to the router here.
    const std::string envelope = text_at(record, "envelope_schema", "x.Envelope");
    if (record.find("raw") != nullptr || !envelope.ends_with(".Envelope")) {
      return expected == "dropped" || expected == "passed_through" ? "" : "is no change";
    }
    const std::optional<ConnectStruct> row = row_of(record);
    return routed(record, row ? &*row : nullptr, outcomes, expected);
  }

  std::string decoded(const JsonNode& record, const JsonNode& outcomes,
                      const std::string& expected) {
    const JsonNode& raw = *record.find("raw");
    if (raw.kind == JsonNode::Kind::null) return "";  // A tombstone: none comes here.
    const JsonNode& message = *raw.find("value")->find("message");
    const bool nulls = vector_.find("decode")->find("fields.null.include") != nullptr;
    auto row = decode_message_content(from_hex(text_at(message, "content")), nulls);
    if (!row) return expected == "apply_error" ? "" : row.error().message;
    if (vector_.find("no_router") == nullptr) return routed(raw, &*row, outcomes, expected);
    std::string json;
    if (!put_json_value(row->schema.get(), {*row}, {}, json)) return "has no JSON";
    const std::string all = text_at(*outcomes.items.front().find("value"), "JsonOff");
    return all.find("\"after\":" + json) != std::string::npos ? "" : json + " is not in " + all;
  }

  std::string routed(const JsonNode& record, const ConnectStruct* row, const JsonNode& outcomes,
                     const std::string& expected) {
    if (!router_) return expected == "record" ? "is refused: " + refusal_ : "";
    std::vector<ConnectValue> values;
    std::vector<ConnectHeader> headers;
    if (const JsonNode* given = record.find("input_headers")) {
      values.reserve(given->items.size());
      for (const JsonNode& header : given->items) {
        const ConnectSchemaPtr schema = vectors::schema_of(header);
        values.push_back(vectors::value_of(schema, *header.find("value")));
        headers.push_back({header.find("name")->text, {schema, &values.back()}});
      }
    }
    const JsonNode* message = record.find("value");  // Of a logical message, decoded.
    OutboxChange change{text_at(record, "op", "c")[0], row, std::nullopt, headers};
    if (const JsonNode* ts = (message == nullptr ? record : *message).find("ts_ms")) {
      change.ts_ms = vectors::integer_of(*ts);
    }
    RoutedRecord routed;
    const Result<bool> result = router_->route(change, routed);
    if (!result) return expected == "apply_error" ? "" : "fails: " + result.error().message;
    if (!*result) return expected == "dropped" ? "" : "is dropped";
    if (!refusal_.empty() && routed.topic.starts_with('!')) {
      return expected == "apply_error" ? "" : "is refused: " + refusal_;
    }
    if (expected != "record") return "is a record";
    return Comparison(file_, outcomes.items.front()).differences(routed);
  }

  const JsonNode& file_;
  const JsonNode& vector_;
  Counts& counts_;
  std::optional<OutboxRouter> router_;
  std::string refusal_;
};

TEST(OutboxRouterVectors, GiveWhatTheRealRouterGave) {
  const JsonNode file = vectors::read_file("unit/formats/debezium/router_vectors.json");
  ASSERT_NE(file.find("vectors"), nullptr);
  Counts counts;
  for (const JsonNode& vector : file.find("vectors")->items) Player(file, vector, counts).play();
  RecordProperty("vectors", counts.vectors);
  EXPECT_EQ(counts.vectors, 438);
  EXPECT_EQ(counts.failed, 0);
}

}  // namespace
}  // namespace outrider
