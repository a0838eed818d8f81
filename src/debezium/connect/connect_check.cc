#include "debezium/connect/connect_check.h"

#include <algorithm>
#include <array>
#include <string>

#include "debezium/java/java_values.h"

namespace outrider {
namespace {

template <typename Integer>
std::optional<std::int64_t> widened(const ConnectValue& value) {
  const auto* number = value.get<Integer>();
  return number == nullptr ? std::nullopt : std::optional<std::int64_t>(*number);
}

std::optional<std::int64_t> moment_number(const ConnectSchema& schema, std::int64_t ms) {
  constexpr std::int64_t kDayMs = 86'400'000;
  if (schema.name == kConnectDate && ms % kDayMs == 0) return ms / kDayMs;
  if (schema.name == kConnectTime && ms >= 0 && ms <= kDayMs) return ms;
  return schema.name == kConnectTimestamp ? std::optional(ms) : std::nullopt;
}

bool fits_map(const ConnectSchema& schema, const ConnectMap& map) {
  return std::all_of(map.begin(), map.end(), [&](const auto& entry) {
    return fits_schema(*schema.key_schema, entry.first) &&
           fits_schema(*schema.value_schema, entry.second);
  });
}

}  // namespace

bool is_moment(const ConnectSchema& schema) {
  return schema.name == kConnectDate || schema.name == kConnectTime ||
         schema.name == kConnectTimestamp;
}

std::optional<std::int64_t> plain_integer(const ConnectSchema& schema, const ConnectValue& value) {
  if (const auto* moment = value.get<ConnectMoment>()) {
    return moment_number(schema, moment->epoch_ms);
  }
  if (schema.type == ConnectType::int8) return widened<std::int8_t>(value);
  if (schema.type == ConnectType::int16) return widened<std::int16_t>(value);
  if (schema.type == ConnectType::int32) return widened<std::int32_t>(value);
  return schema.type == ConnectType::int64 ? widened<std::int64_t>(value) : std::nullopt;
}

const std::string* plain_bytes(const ConnectSchema& schema, const ConnectValue& value,
                               std::string& scratch) {
  if (schema.type != ConnectType::bytes) return nullptr;
  if (const auto* bytes = value.get<ConnectBytes>()) return &bytes->data;
  const auto* decimal = value.get<ConnectDecimal>();
  if (decimal == nullptr) return nullptr;
  const std::pair<std::string, std::string> scale("scale", std::to_string(decimal->scale));
  if (std::ranges::find(schema.parameters, scale) == schema.parameters.end()) return nullptr;
  scratch = two_complement(decimal->unscaled);
  return &scratch;
}

bool fits_schema(const ConnectSchema& schema, const ConnectValue& value) {
  if (value.is_null()) return schema.optional;
  if (schema.name == kConnectDecimal) return value.get<ConnectDecimal>() != nullptr;
  if (is_moment(schema)) return value.get<ConnectMoment>() != nullptr;
  switch (schema.type) {
    case ConnectType::int8:
    case ConnectType::int16:
    case ConnectType::int32:
    case ConnectType::int64:
      return plain_integer(schema, value).has_value();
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
