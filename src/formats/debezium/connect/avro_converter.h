// Serialises values like Confluent's AvroConverter: a zero byte, the schema id, then the Avro data.
//
// The source of schema ids must outlive the converter, which caches only the last schema's text.
// The registry's address is in SchemaRegistryConfig. Thread: loop. Errors: `configuration` on
// creation; `poison` and those of route/schema_ids.h on conversion.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "formats/debezium/connect/converter.h"

namespace outrider {

inline constexpr std::string_view kAvroConverter = "io.confluent.connect.avro.AvroConverter";

Result<std::unique_ptr<Converter>> make_avro_converter(const DebeziumProperties& properties,
                                                       const std::string& prefix, bool is_key,
                                                       SchemaIds& ids);

}  // namespace outrider
