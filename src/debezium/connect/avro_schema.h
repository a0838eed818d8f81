// A Connect schema as the Avro schema that Confluent's AvroConverter registers for it.
//
// The text is that of Avro's Java library, so that a look-up finds what a connector has registered.
// Pure. Errors: `poison`, for names that Avro does not take.
#pragma once

#include <cstdint>
#include <string>

#include "outrider/base/result.h"
#include "outrider/debezium/connect_data.h"

namespace outrider {

struct AvroFormat {
  bool connect_meta_data = true;
  bool scrub_names = false;
};

struct AvroSchema {
  std::string text;
  std::string record_name;  ///< The full name; empty for other types, including a nullable record.
};

/// A null `schema` gives the converter's generic record, "Anything".
Result<AvroSchema> to_avro_schema(const ConnectSchema* schema, const AvroFormat& format);

/// An optional schema is a union with null. A default has to be of the union's first type.
inline bool null_comes_first(const ConnectSchema& schema) {
  return schema.default_value == nullptr;
}

/// Avro maps have only string keys.
inline bool is_avro_map(const ConnectSchema& schema) {
  return schema.key_schema->type == ConnectType::string && !schema.key_schema->optional;
}

}  // namespace outrider
