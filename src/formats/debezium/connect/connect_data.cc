#include "formats/debezium/connect_data.h"

#include <algorithm>

namespace outrider {

bool equal_schemas(const ConnectSchemaPtr& left, const ConnectSchemaPtr& right) {
  if (left == right) return true;
  return left != nullptr && right != nullptr && *left == *right;
}

bool ConnectField::operator==(const ConnectField& other) const {
  return name == other.name && equal_schemas(schema, other.schema);
}

std::optional<std::size_t> ConnectSchema::find(std::string_view field) const {
  for (std::size_t i = 0; i < fields.size(); ++i) {
    if (fields[i].name == field) return i;
  }
  return std::nullopt;
}

bool ConnectSchema::operator==(const ConnectSchema& other) const {
  const bool same_defaults = default_value == other.default_value ||
                             (default_value != nullptr && other.default_value != nullptr &&
                              *default_value == *other.default_value);
  return type == other.type && optional == other.optional && name == other.name &&
         version == other.version && doc == other.doc && same_defaults &&
         std::is_permutation(parameters.begin(), parameters.end(), other.parameters.begin(),
                             other.parameters.end()) &&
         fields == other.fields && equal_schemas(key_schema, other.key_schema) &&
         equal_schemas(value_schema, other.value_schema);
}

bool ConnectStruct::operator==(const ConnectStruct& other) const {
  return equal_schemas(schema, other.schema) && values == other.values;
}

bool ConnectValue::operator==(const ConnectValue& other) const { return data == other.data; }

}  // namespace outrider
