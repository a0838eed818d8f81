// Converts a Kafka Connect schema to the Avro schema that Confluent's AvroConverter registers for
// it.
//
// The JSON text matches that of Avro's Java library, so that a registry lookup finds the schema
// that a connector has registered. Pure. Errors: `poison`, for names that are invalid in Avro.
#pragma once

#include <string>

#include "base/result.h"
#include "formats/debezium/connect_data.h"

namespace outrider {

struct AvroFormat {
  bool connect_meta_data = true;
  bool scrub_names = false;
};

struct AvroSchema {
  std::string text;
  /// The top-level record's full name; empty for other types, including a nullable record.
  std::string record_name;
};

/// Converts a Connect schema to Avro.
Result<AvroSchema> to_avro_schema(const ConnectSchema& schema, const AvroFormat& format);

/// Whether null comes first in an optional schema's Avro union. Avro requires a default value to
/// have the union's first type.
inline bool null_comes_first(const ConnectSchema& schema) {
  return schema.default_value == nullptr;
}

/// Whether a Connect map can be an Avro map, whose keys must be non-null strings.
inline bool is_avro_map(const ConnectSchema& schema) {
  return schema.key_schema->type == ConnectType::string && !schema.key_schema->optional;
}

}  // namespace outrider
