#include "debezium/connect/connect_check.h"

#include <algorithm>
#include <array>
#include <string>

#include "debezium/java/java_values.h"

namespace outrider {
namespace {

bool fits_named(const ConnectSchema& schema, const ConnectValue& value, bool& known) {
  known = true;
  if (*schema.name == kConnectDecimal) return value.get<ConnectDecimal>() != nullptr;
  if (*schema.name == kConnectDate || *schema.name == kConnectTime ||
      *schema.name == kConnectTimestamp) {
    return value.get<ConnectMoment>() != nullptr;
  }
  known = false;
  return false;
}

bool fits_map(const ConnectSchema& schema, const ConnectMap& map) {
  return std::all_of(map.begin(), map.end(), [&](const auto& entry) {
    return fits_schema(*schema.key_schema, entry.first) &&
           fits_schema(*schema.value_schema, entry.second);
  });
}

}  // namespace

bool fits_schema(const ConnectSchema& schema, const ConnectValue& value) {
  if (value.is_null()) return schema.optional;
  if (schema.name) {
    bool known = false;
    const bool fits = fits_named(schema, value, known);
    if (known) return fits;
  }
  switch (schema.type) {
    case ConnectType::int8:
      return value.get<std::int8_t>() != nullptr;
    case ConnectType::int16:
      return value.get<std::int16_t>() != nullptr;
    case ConnectType::int32:
      return value.get<std::int32_t>() != nullptr;
    case ConnectType::int64:
      return value.get<std::int64_t>() != nullptr;
    case ConnectType::float32:
      return value.get<float>() != nullptr;
    case ConnectType::float64:
      return value.get<double>() != nullptr;
    case ConnectType::boolean:
      return value.get<bool>() != nullptr;
    case ConnectType::string:
      return value.get<std::string>() != nullptr;
    case ConnectType::bytes:
      return value.get<ConnectBytes>() != nullptr;
    case ConnectType::array: {
      const auto* list = value.get<ConnectList>();
      return list != nullptr && std::all_of(list->begin(), list->end(), [&](const auto& item) {
               return fits_schema(*schema.value_schema, item);
             });
    }
    case ConnectType::map: {
      const auto* map = value.get<ConnectMap>();
      return map != nullptr && fits_map(schema, *map);
    }
    case ConnectType::structure: {
      const auto* row = value.get<ConnectStruct>();
      return row != nullptr && (row->schema.get() == &schema || *row->schema == schema);
    }
  }
  return false;
}

Result<> check_fits(const ConnectSchema& schema, const ConnectValue& value,
                    std::string_view field) {
  if (fits_schema(schema, value)) return {};
  return fail(
      ErrorKind::poison,
      "the value of field \"" + std::string(field) + "\" does not fit the field's schema",
      "give the new shape of the payload another schema version, or restart the pipeline, as with "
      "Debezium: outrider reload --restart NAME");
}

// Each type's number is that of an enum constant, which Java makes up at its start. Defaults and
// parameters do not count here: what a payload is expanded to has none.
std::uint32_t java_schema_hash(const ConnectSchema& schema, SchemaHashes* known) {
  static constexpr std::array<std::uint32_t, 12> kTypes = {
      0x05A9B3E1, 0x015CEF57, 0x214F652C, 0x47D02EA2, 0x3B518CEE, 0x58C61850,
      0x76524576, 0x0EC5DB80, 0x72A80963, 0x58FD664C, 0x46D5F7D8, 0x1978904F};
  const auto of_schema = [known](const ConnectSchemaPtr& part) {
    if (part == nullptr) return 0U;
    if (known == nullptr || part->fields.empty()) return java_schema_hash(*part, known);
    if (const auto found = known->find(part); found != known->end()) return found->second;
    return known->emplace(part, java_schema_hash(*part, known)).first->second;
  };
  std::uint32_t fields = schema.type == ConnectType::structure ? 1 : 0;
  for (std::uint32_t i = 0; i < schema.fields.size(); ++i) {
    const ConnectField& field = schema.fields[i];
    const std::uint32_t named = (31U + java_hash(field.name)) * 31U + i;
    fields = fields * 31U + named * 31U + of_schema(field.schema);
  }
  std::uint32_t hash = 1;
  for (std::uint32_t part :
       {kTypes[static_cast<std::size_t>(schema.type)], schema.optional ? 1231U : 1237U, 0U, fields,
        of_schema(schema.key_schema), of_schema(schema.value_schema),
        schema.name ? java_hash(*schema.name) : 0U,
        static_cast<std::uint32_t>(schema.version.value_or(0)),
        schema.doc ? java_hash(*schema.doc) : 0U, 0U}) {
    hash = hash * 31U + part;
  }
  return hash;
}

}  // namespace outrider
