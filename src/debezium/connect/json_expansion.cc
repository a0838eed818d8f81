#include "debezium/connect/json_expansion.h"

#include <array>
#include <set>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "debezium/connect/connect_check.h"
#include "debezium/connect/json_document.h"
#include "debezium/java/java_values.h"

namespace outrider {
namespace {

using Kind = JsonNode::Kind;
using Name = std::optional<std::string>;

ConnectSchemaPtr plain_schema(ConnectType type) {
  return std::make_shared<const ConnectSchema>(ConnectSchema{.type = type, .optional = true});
}

/// The schema that a value has by itself, shared by all; nothing for null, arrays and objects.
const ConnectSchemaPtr& schema_of_scalar(Kind kind) {
  static const ConnectSchemaPtr kReal = plain_schema(ConnectType::float64);
  // In the order of JsonNode::Kind.
  static const std::array<ConnectSchemaPtr, 9> kSchemas = {nullptr,
                                                           plain_schema(ConnectType::boolean),
                                                           plain_schema(ConnectType::int32),
                                                           plain_schema(ConnectType::int64),
                                                           kReal,
                                                           kReal,
                                                           plain_schema(ConnectType::string)};
  return kSchemas.at(static_cast<std::size_t>(kind));
}

tl::unexpected<Error> no_expansion(std::string reason) {
  return fail(ErrorKind::poison, "Debezium cannot expand the payload: " + std::move(reason),
              "it goes out as the text that it is");
}

/// A schema names each nested object by its whole path, and a list's objects get the members of all
/// of them: few bytes of JSON can grow without end.
constexpr std::size_t kExpandedBytesMax = 256UL * 1024 * 1024;
constexpr std::size_t kNodeBytes = 64;

/// Below, above or equal, as strcmp() says it. What is inferred has no parameters and no defaults.
int compare_shapes(const ConnectSchemaPtr& left, const ConnectSchemaPtr& right) {
  if (left == right) return 0;
  if (left == nullptr || right == nullptr) return left == nullptr ? -1 : 1;
  if (left->type != right->type) return left->type < right->type ? -1 : 1;
  if (left->optional != right->optional) return left->optional ? 1 : -1;
  if (left->name != right->name) return left->name < right->name ? -1 : 1;
  if (left->fields.size() != right->fields.size()) {
    return left->fields.size() < right->fields.size() ? -1 : 1;
  }
  for (std::size_t i = 0; i < left->fields.size(); ++i) {
    const ConnectField& field = left->fields[i];
    int order = field.name.compare(right->fields[i].name);
    if (order == 0) order = compare_shapes(field.schema, right->fields[i].schema);
    if (order != 0) return order;
  }
  return compare_shapes(left->value_schema, right->value_schema);
}

/// Not by Java's hashes: whoever writes the names can make them all alike, and then each shape
/// would be compared with all others.
struct ShapeOrder {
  bool operator()(const ConnectSchemaPtr& left, const ConnectSchemaPtr& right) const {
    return compare_shapes(left, right) < 0;
  }
};

/// One struct for objects of several shapes: each member by the first shape that has it, but a
/// member that was null there by the first that knows better. No longer optional.
ConnectSchemaPtr merged(const std::vector<ConnectSchemaPtr>& shapes) {
  ConnectSchema all{.type = ConnectType::structure, .name = shapes.front()->name};
  std::unordered_map<std::string_view, std::size_t> places;  // Names are the shapes'.
  for (const ConnectSchemaPtr& shape : shapes) {
    for (const ConnectField& field : shape->fields) {
      const auto [place, is_new] = places.emplace(field.name, all.fields.size());
      if (is_new) {
        all.fields.push_back(field);
      } else if (all.fields[place->second].schema->type == ConnectType::bytes) {
        all.fields[place->second].schema = field.schema;
      }
    }
  }
  return std::make_shared<const ConnectSchema>(std::move(all));
}

class Inference {
 public:
  explicit Inference(const JsonRules& rules) : rules_(rules) {}

  /// Nothing: the value has no schema and is left out.
  Result<ConnectSchemaPtr> schema_of(const Name& name, const JsonNode& node) const {
    if (node.kind == Kind::object) return schema_of_object(name, node);
    if (node.kind == Kind::array) return schema_of_array(name, node);
    if (node.kind == Kind::null && rules_.nulls_as_bytes) {
      static const ConnectSchemaPtr kBytes = plain_schema(ConnectType::bytes);
      return kBytes;
    }
    return schema_of_scalar(node.kind);
  }

 private:
  Result<ConnectSchemaPtr> schema_of_object(const Name& name, const JsonNode& node) const {
    ConnectSchema schema{.type = ConnectType::structure, .optional = true, .name = name};
    const std::string path =
        name && name->find_first_not_of(" \t\n\r") != std::string::npos ? *name + "." : "";
    std::unordered_set<std::string> known;  // Only adjusted names can meet.
    for (const auto& [member, value] : node.members) {
      std::string field = adjusted_field_name(member, rules_.names);
      OUTRIDER_TRY(spend(path.size() + field.size() + kNodeBytes));
      OUTRIDER_TRY(ConnectSchemaPtr inferred, schema_of(path + field, value));
      if (inferred == nullptr) continue;
      if (rules_.names != JsonRules::Names::none && !known.insert(field).second) continue;
      if (field.empty()) return no_expansion("a member has an empty name");
      schema.fields.push_back({std::move(field), std::move(inferred)});
    }
    return std::make_shared<const ConnectSchema>(std::move(schema));
  }

  Result<ConnectSchemaPtr> schema_of_array(const Name& name, const JsonNode& node) const {
    ConnectSchema schema{.type = ConnectType::array, .optional = true};
    if (node.items.empty()) {
      if (!rules_.keeps_empty_arrays) return ConnectSchemaPtr{};
      schema.value_schema = schema_of_scalar(Kind::string);
      return std::make_shared<const ConnectSchema>(std::move(schema));
    }
    OUTRIDER_TRY(const JsonNode* sample, sample_of(node));
    if (sample->kind == Kind::object) {
      OUTRIDER_TRY(schema.value_schema, schema_of_members(name, node));
    } else {
      OUTRIDER_TRY(schema.value_schema, schema_of({}, *sample));
      if (schema.value_schema == nullptr) return no_expansion("an array's members have no type");
    }
    return std::make_shared<const ConnectSchema>(std::move(schema));
  }

  /// Java keeps the shapes in a HashSet, and its order decides which one has the first word.
  Result<ConnectSchemaPtr> schema_of_members(const Name& name, const JsonNode& node) const {
    std::set<ConnectSchemaPtr, ShapeOrder> known;
    std::vector<ConnectSchemaPtr> shapes;
    for (const JsonNode& item : node.items) {
      if (item.kind != Kind::object) continue;
      OUTRIDER_TRY(ConnectSchemaPtr shape, schema_of(name, item));
      if (known.insert(shape).second) shapes.push_back(std::move(shape));
    }
    const ConnectSchemaPtr all = shapes.size() == 1 ? shapes.front() : merged(in_order(shapes));
    OUTRIDER_TRY(spend(node.items.size() * all->fields.size() * kNodeBytes));
    return all;
  }

  std::vector<ConnectSchemaPtr> in_order(const std::vector<ConnectSchemaPtr>& shapes) const {
    std::vector<std::uint32_t> hashes;
    for (const ConnectSchemaPtr& shape : shapes) {
      hashes.push_back(java_schema_hash(*shape, &hashes_));
    }
    std::vector<ConnectSchemaPtr> ordered;
    for (std::size_t i : hash_order(hashes)) ordered.push_back(shapes[i]);
    return ordered;
  }

  Result<> spend(std::size_t bytes) const {
    spent_ += bytes;
    if (spent_ <= kExpandedBytesMax) return {};
    return fail(ErrorKind::poison,
                "the payload grows beyond " + std::to_string(kExpandedBytesMax / 1024 / 1024) +
                    " MiB when it is expanded",
                "send it as text: set table.expand.json.payload=false", kJsonTooLarge);
  }

  /// The first member that is not null, once all of them are found to be alike.
  static Result<const JsonNode*> sample_of(const JsonNode& node) {
    const JsonNode* sample = nullptr;
    for (const JsonNode& item : node.items) {
      if (item.kind == Kind::null) continue;
      if (sample == nullptr) sample = &item;
      const bool alike = item.kind == sample->kind ||
                         (schema_of_scalar(item.kind) != nullptr &&
                          schema_of_scalar(item.kind) == schema_of_scalar(sample->kind));
      if (!alike) return no_expansion("an array's members differ in type");
    }
    return sample == nullptr ? &node.items.front() : sample;
  }

  const JsonRules& rules_;
  mutable std::size_t spent_ = 0;
  mutable SchemaHashes hashes_;
};

/// False where the value does not fit, which Java only finds out here.
bool read_value(const JsonNode& node, const ConnectSchemaPtr& schema, ConnectValue& out);

bool read_list(const JsonNode& node, const ConnectSchema& schema, ConnectValue& out) {
  if (schema.type != ConnectType::array) return false;
  ConnectList& list = out.data.emplace<ConnectList>(node.items.size());
  for (std::size_t i = 0; i < list.size(); ++i) {
    if (!read_value(node.items[i], schema.value_schema, list[i])) return false;
  }
  return true;
}

bool read_struct(const JsonNode& node, const ConnectSchemaPtr& schema, ConnectValue& out) {
  if (schema->type != ConnectType::structure) return false;
  ConnectStruct& row = out.data.emplace<ConnectStruct>();
  row.schema = schema;
  row.values.resize(schema->fields.size());
  for (std::size_t i = 0; i < row.values.size(); ++i) {
    const ConnectField& field = schema->fields[i];
    // Asked by the adjusted name: a renamed member is not found and stays null.
    const JsonNode* member = node.find(field.name);
    if (member != nullptr && !read_value(*member, field.schema, row.values[i])) return false;
  }
  return true;
}

bool read_value(const JsonNode& node, const ConnectSchemaPtr& schema, ConnectValue& out) {
  const auto put = [&](ConnectType type, auto value) {
    out.data = std::move(value);
    return schema->type == type;
  };
  switch (node.kind) {
    case Kind::null:
      return schema->optional;
    case Kind::boolean:
      return put(ConnectType::boolean, node.integer != 0);
    case Kind::int32:
      return put(ConnectType::int32, static_cast<std::int32_t>(node.integer));
    case Kind::int64:
      return put(ConnectType::int64, node.integer);
    case Kind::real:
      return put(ConnectType::float64, node.real);
    case Kind::string:
      return put(ConnectType::string, node.text);
    case Kind::array:
      return read_list(node, *schema, out);
    case Kind::object:
      return read_struct(node, schema, out);
    case Kind::big_integer:
      break;  // Its schema is a double's, its value is none.
  }
  return false;
}

}  // namespace

Result<ExpandedJson> expand_json(std::string_view text, const std::optional<std::string>& name,
                                 const JsonRules& rules) {
  if (!text.starts_with('{') && !text.starts_with('[')) {
    return no_expansion("it begins with neither { nor [");
  }
  OUTRIDER_TRY(const JsonNode document, read_json_document(text));
  ExpandedJson expanded;
  OUTRIDER_TRY(expanded.schema, Inference(rules).schema_of(name, document));
  if (expanded.schema == nullptr || !read_struct(document, expanded.schema, expanded.value)) {
    return no_expansion("its values do not fit one schema");
  }
  return expanded;
}

}  // namespace outrider
