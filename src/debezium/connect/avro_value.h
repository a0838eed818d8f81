// Connect values in Avro's binary encoding, for the schemas of avro_schema.h.
//
// Written here because Avro's C library would need each value as an object of its own first, to
// save these few lines. Pure; the functions append to `out`. Errors: `poison` where Debezium's task
// would end: a value that is not of its schema's type, or a null where the schema allows none.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "outrider/base/result.h"
#include "outrider/debezium/connect_data.h"

namespace outrider {

/// A whole key or value. Bytes that are not optional have no length before them here, as with
/// Confluent's serializer.
Result<> put_avro_datum(const ConnectSchema* schema, const ConnectValue& value, std::string& out);

/// What a value is to Avro, if that is an int or a long: dates and times count too.
std::optional<std::int64_t> avro_integer(const ConnectSchema& schema, const ConnectValue& value);

/// The same for bytes, decimals among them; `scratch` may hold the result.
const std::string* avro_bytes(const ConnectSchema& schema, const ConnectValue& value,
                              std::string& scratch);

}  // namespace outrider
