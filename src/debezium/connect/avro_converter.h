// Confluent's AvroConverter: Avro behind a zero byte and the id that a registry gives its schema.
//
// Reads the converter's own keys; where the registry is stands in SchemaRegistryConfig. `ids`
// outlives it. Thread: loop. Errors: make: `configuration`; convert: `poison`, and those of
// route/schema_ids.h. Limit: only the last schema is remembered as text.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "debezium/connect/converter.h"

namespace outrider {

inline constexpr std::string_view kAvroConverter = "io.confluent.connect.avro.AvroConverter";

Result<std::unique_ptr<Converter>> make_avro_converter(const DebeziumProperties& properties,
                                                       const std::string& prefix, bool is_key,
                                                       SchemaIds& ids);

}  // namespace outrider
