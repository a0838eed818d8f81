// Writes Kafka Connect values in Avro's binary encoding, for the schemas of avro_schema.h.
//
// Avro's C library is not used, because each value would first have to be copied into one of its
// objects. Pure; the functions append to `out`. Errors: `poison` where Debezium's task would fail:
// a value that does not match its schema's type, or a null where the schema allows none.
#pragma once

#include <string>

#include "base/result.h"
#include "formats/debezium/connect_data.h"

namespace outrider {

/// Appends a whole key or value. As in Confluent's serializer, top-level bytes that are not
/// optional get no length prefix.
Result<> put_avro_datum(const ConnectSchema& schema, const ConnectValue& value, std::string& out);

}  // namespace outrider
