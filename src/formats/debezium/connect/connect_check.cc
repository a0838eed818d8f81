#include "formats/debezium/connect/connect_check.h"

#include <algorithm>
#include <array>
#include <string>

#include "formats/debezium/java/java_values.h"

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

std::size_t SchemaHash::operator()(const ConnectSchemaPtr& schema) const {
  if (schema == nullptr) return 0;
  std::size_t hash = static_cast<std::size_t>(schema->type) + 31 * (*this)(schema->value_schema);
  for (const ConnectField& field : schema->fields) {
    hash = (hash * 31 + std::hash<std::string>()(field.name)) * 31 + (*this)(field.schema);
  }
  return hash;
}

}  // namespace outrider
