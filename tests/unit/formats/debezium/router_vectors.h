// Inputs of Debezium's outbox event router and what the real one made of them (Kafka Connect 4.3.1,
// Java 17), from router_vectors.json. The values of expanded payloads are of 3.8.0.Final, and the
// rest of 3.7.1, whose router is otherwise the same. Those with "decode" or "raw" are of 3.6.1.
//
// A vector is a configuration and changes that go through one router in order. An outcome has the
// topic, partition, timestamp, schemas (as JsonConverter prints them) and the bytes of each
// converter: text, {"hex"}, {"pattern"} where Java prints an object's number, null, or false where
// the converter failed.
#pragma once

#include <cstdlib>
#include <fstream>
#include <iterator>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/hex.h"
#include "base/text.h"
#include "formats/debezium/connect/json_document.h"
#include "formats/debezium/connect_data.h"
#include "formats/debezium/java/java_values.h"

namespace outrider::vectors {

/// The numbers for which Java 17 printed other digits than Java 19 and we do.
inline constexpr std::pair<std::string_view, std::string_view> kShorterDigits[] = {
    {"1.9999999999999998E23", "2.0E23"},
    {"9.999999999999999E22", "1.0E23"},
    {"8.409999999999999E21", "8.41E21"},
    {"5.6843418860808015E-14", "5.684341886080802E-14"},
    {"1.17549435E-38", "1.1754944E-38"}};

inline JsonNode read_file(const char* path) {
  std::ifstream file(path);
  std::string text{std::istreambuf_iterator<char>(file), {}};
  for (const auto& [recorded, ours] : kShorterDigits) text = replace_all(text, recorded, ours);
  return read_json_document(text).value_or(JsonNode{});
}

inline std::string text_at(const JsonNode& node, std::string_view name, const char* spare = "") {
  const JsonNode* found = node.find(name);
  return found == nullptr ? spare : found->text;
}

inline ConnectType type_of(std::string_view word) {
  constexpr std::string_view kWords[] = {"int8",    "int16",   "int32",   "int64",
                                         "float32", "float64", "boolean", "string",
                                         "bytes",   "array",   "map",     "struct"};
  for (std::size_t i = 0; i < std::size(kWords); ++i) {
    if (kWords[i] == word) return static_cast<ConnectType>(i);
  }
  std::abort();
}

ConnectValue value_of(const ConnectSchemaPtr& schema, const JsonNode& node);

inline ConnectSchemaPtr schema_of(const JsonNode& node) {
  auto schema = std::make_shared<ConnectSchema>();
  schema->type = type_of(text_at(node, "type"));
  const JsonNode* optional = node.find("optional");
  schema->optional = optional != nullptr && optional->integer != 0;
  if (const JsonNode* name = node.find("logical")) schema->name = name->text;
  if (const JsonNode* version = node.find("version")) {
    schema->version = static_cast<std::int32_t>(version->integer);
  }
  if (const JsonNode* parameters = node.find("parameters")) {
    for (const auto& [key, value] : parameters->members) {
      schema->parameters.emplace_back(key, value.text);
    }
  }
  if (const JsonNode* fields = node.find("fields")) {
    for (const JsonNode& field : fields->items) {
      schema->fields.push_back({text_at(field, "name"), schema_of(field)});
    }
  }
  if (const JsonNode* items = node.find("items")) schema->value_schema = schema_of(*items);
  if (const JsonNode* keys = node.find("keys")) schema->key_schema = schema_of(*keys);
  if (const JsonNode* values = node.find("values")) schema->value_schema = schema_of(*values);
  if (const JsonNode* spare = node.find("default")) {
    schema->default_value = std::make_shared<ConnectValue>(value_of(schema, *spare));
  }
  return schema;
}

inline double real_of(const JsonNode& node) {
  if (node.kind == JsonNode::Kind::string) return std::strtod(node.text.c_str(), nullptr);
  return node.kind == JsonNode::Kind::real ? node.real : static_cast<double>(node.integer);
}

inline std::int64_t integer_of(const JsonNode& node) {
  return node.kind == JsonNode::Kind::string ? std::strtoll(node.text.c_str(), nullptr, 10)
                                             : node.integer;
}

/// Which of Java's two kinds of bytes the connector uses.
inline bool is_array(const ConnectSchema& schema) { return schema.name == "io.debezium.data.Bits"; }

inline ConnectStruct struct_of(const ConnectSchemaPtr& schema, const JsonNode& node) {
  ConnectStruct row{schema, {}};
  for (const ConnectField& field : schema->fields) {
    const JsonNode* member = node.find(field.name);
    row.values.push_back(member == nullptr ? ConnectValue{} : value_of(field.schema, *member));
    if (auto* bytes = std::get_if<ConnectBytes>(&row.values.back().data)) bytes->is_array = true;
  }
  return row;
}

inline ConnectValue value_of(const ConnectSchemaPtr& schema, const JsonNode& node) {
  if (node.kind == JsonNode::Kind::null) return {};
  const bool is_moment = schema->name == kConnectTimestamp;
  if (schema->name == kConnectDecimal) return {read_decimal(node.text).value_or(ConnectDecimal{})};
  switch (schema->type) {
    case ConnectType::int8:
      return {static_cast<std::int8_t>(node.integer)};
    case ConnectType::int16:
      return {static_cast<std::int16_t>(node.integer)};
    case ConnectType::int32:
      return {static_cast<std::int32_t>(node.integer)};
    case ConnectType::int64:
      if (is_moment) return {ConnectMoment{integer_of(node)}};
      return {integer_of(node)};
    case ConnectType::float32:
      return {static_cast<float>(real_of(node))};
    case ConnectType::float64:
      return {real_of(node)};
    case ConnectType::boolean:
      return {node.integer != 0};
    case ConnectType::string:
      return {node.text};
    case ConnectType::bytes:
      return {ConnectBytes{from_hex(node.text), is_array(*schema)}};
    case ConnectType::array: {
      ConnectList list;
      for (const JsonNode& item : node.items) list.push_back(value_of(schema->value_schema, item));
      return {std::move(list)};
    }
    case ConnectType::map: {
      ConnectMap map;
      for (const auto& [key, value] : node.members) {
        map.push_back({ConnectValue{key}, value_of(schema->value_schema, value)});
      }
      return {std::move(map)};
    }
    case ConnectType::structure:
      return {struct_of(schema, node)};
  }
  return {};
}

}  // namespace outrider::vectors
