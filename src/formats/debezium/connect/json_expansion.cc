#include "formats/debezium/connect/json_expansion.h"

#include <algorithm>
#include <array>
#include <unordered_map>
#include <utility>
#include <vector>

#include "formats/debezium/connect/json_document.h"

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

/// The values that must share a schema: the items of an array, or a member of all such items.
using JsonNodes = std::vector<const JsonNode*>;

class Inference {
 public:
  explicit Inference(const JsonRules& rules) : rules_(rules) {}

  Result<ConnectSchemaPtr> infer(const Name& name, JsonNodes nodes) {
    if (ConnectSchemaPtr schema = schema_of(name, std::move(nodes))) return schema;
    if (spent_ <= kExpandedBytesMax) return no_expansion(refusal_);
    return fail(ErrorKind::poison,
                "the payload grows beyond " + std::to_string(kExpandedBytesMax / 1024 / 1024) +
                    " MiB when it is expanded",
                "send it as text: set table.expand.json.payload=false", kJsonTooLarge);
  }

 private:
  /// Null on failure. The recursion can be 1,000 levels deep, so its frames hold no Error.
  ConnectSchemaPtr schema_of(const Name& name, JsonNodes nodes) {
    std::erase_if(nodes, [](const JsonNode* node) { return node->kind == Kind::null; });
    if (nodes.empty()) {
      static const ConnectSchemaPtr kBytes = plain_schema(ConnectType::bytes);
      return kBytes;
    }
    const Kind kind = nodes.front()->kind;
    const auto differs = [kind](const JsonNode* node) {
      return node->kind != kind && (schema_of_scalar(kind) == nullptr ||
                                    schema_of_scalar(kind) != schema_of_scalar(node->kind));
    };
    if (std::ranges::any_of(nodes, differs)) {
      return refuse("an array's members differ in type");
    }
    if (kind == Kind::object) return schema_of_objects(name, nodes);
    if (kind == Kind::array) return schema_of_arrays(name, nodes);
    return schema_of_scalar(kind);
  }

  struct Member {
    std::string field;
    JsonNodes values = {};
    const JsonNode* last_object = nullptr;
  };

  bool has_schema(const JsonNode& node) const {
    if (node.kind == Kind::null) return rules_.nulls_as_bytes;
    return node.kind != Kind::array || !node.items.empty() || rules_.keeps_empty_arrays;
  }

  /// In the order of the document. If two names of an object are adjusted to one, the first counts.
  std::vector<Member> members_of(const JsonNodes& objects) const {
    const bool names_can_meet = objects.size() > 1 || rules_.names != JsonRules::Names::none;
    std::vector<Member> members;
    std::unordered_map<std::string, std::size_t> places;
    for (const JsonNode* object : objects) {
      for (const auto& [name, value] : object->members) {
        if (!has_schema(value)) continue;
        std::string field = adjusted_field_name(name, rules_.names);
        std::size_t place = members.size();
        if (names_can_meet) place = places.try_emplace(field, place).first->second;
        if (place == members.size()) members.push_back({std::move(field)});
        Member& member = members[place];
        if (std::exchange(member.last_object, object) != object) member.values.push_back(&value);
      }
    }
    return members;
  }

  ConnectSchemaPtr schema_of_objects(const Name& name, const JsonNodes& objects) {
    ConnectSchema schema{.type = ConnectType::structure, .optional = true, .name = name};
    const std::string path =
        name && name->find_first_not_of(" \t\n\r") != std::string::npos ? *name + "." : "";
    for (Member& member : members_of(objects)) {
      if (member.field.empty()) return refuse("a member has an empty name");
      spent_ += path.size() + member.field.size() + objects.size() * kNodeBytes;
      if (spent_ > kExpandedBytesMax) return nullptr;
      ConnectSchemaPtr inferred = schema_of(path + member.field, std::move(member.values));
      if (!inferred) return nullptr;
      schema.fields.push_back({std::move(member.field), std::move(inferred)});
    }
    return std::make_shared<const ConnectSchema>(std::move(schema));
  }

  ConnectSchemaPtr schema_of_arrays(const Name& name, const JsonNodes& arrays) {
    JsonNodes items;
    for (const JsonNode* array : arrays) {
      const std::size_t before = items.size();
      for (const JsonNode& item : array->items) {
        if (has_schema(item)) items.push_back(&item);
      }
      if (!array->items.empty() && items.size() == before) {
        return refuse("an array's members have no type");
      }
    }
    ConnectSchema schema{.type = ConnectType::array, .optional = true};
    schema.value_schema = schema_of_scalar(Kind::string);
    if (!items.empty()) {
      // Objects in an array of arrays have no name.
      const bool is_named = std::ranges::find(items, Kind::object, &JsonNode::kind) != items.end();
      schema.value_schema = schema_of(is_named ? name : Name(), std::move(items));
      if (!schema.value_schema) return nullptr;
    }
    return std::make_shared<const ConnectSchema>(std::move(schema));
  }

  ConnectSchemaPtr refuse(const char* reason) {
    refusal_ = reason;
    return nullptr;
  }

  const JsonRules& rules_;
  std::size_t spent_ = 0;
  const char* refusal_ = "";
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
  OUTRIDER_TRY(expanded.schema, Inference(rules).infer(name, {&document}));
  if (!read_struct(document, expanded.schema, expanded.value)) {
    return no_expansion("its values do not fit one schema");
  }
  return expanded;
}

}  // namespace outrider
