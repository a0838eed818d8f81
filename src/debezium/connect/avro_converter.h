// Confluent's AvroConverter writes a zero byte, the schema's registry id, and the Avro value.
//
// It reads the converter's own properties; the registry's address is in SchemaRegistryConfig. `ids`
// must outlive it. Thread: loop. Errors: `configuration` on creation; `poison` and those of
// route/schema_ids.h on conversion. Limit: only the last schema's text is cached.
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
