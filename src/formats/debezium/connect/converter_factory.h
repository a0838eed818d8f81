// Makes the Converter that a connector's properties name.
//
// Errors are `configuration`: an unknown converter, or an invalid value of one of its options.
#pragma once

#include <memory>
#include <string>

#include "core/route/schema_ids.h"
#include "formats/debezium/connect/converter.h"

namespace outrider {

/// Creates the converter named by the property `prefix`, such as "key.converter". If that is unset,
/// uses a stock Connect worker's default: JsonConverter, or SimpleHeaderConverter for headers.
Result<std::unique_ptr<Converter>> make_converter(const DebeziumProperties& properties,
                                                  const std::string& prefix, Converter::Role role,
                                                  SchemaIds& ids = no_schema_ids());

/// Whether the converter that `prefix` names, or its delegate, is AvroConverter.
bool converts_to_avro(const DebeziumProperties& properties, const std::string& prefix);

}  // namespace outrider
