// Makes names valid for Avro, like Debezium's schema.name.adjustment.mode and
// field.name.adjustment.mode.
//
// Pure. An unknown mode is a `configuration` error.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "base/result.h"

namespace outrider {

enum class NameAdjustment : std::uint8_t { none, avro, avro_unicode };

inline constexpr char kFieldNamesKey[] = "field.name.adjustment.mode";
inline constexpr char kSchemaNamesKey[] = "schema.name.adjustment.mode";

Result<NameAdjustment> read_name_adjustment(const std::map<std::string, std::string>& properties,
                                            const char* key);

std::string adjusted_field_name(std::string_view name, NameAdjustment rule);

/// Makes a schema name valid for Avro. Dots are kept, and Avro's rule for a first character applies
/// only to the start of the whole name.
std::string adjusted_schema_name(std::string_view name, NameAdjustment rule);

}  // namespace outrider
