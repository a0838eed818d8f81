// Whether a value may stand where its schema is, as Kafka Connect's Struct.put asks, and the hash
// of schemas by which they are looked up. Pure. Errors: `poison`, without the value.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "formats/debezium/connect_data.h"

namespace outrider {

/// Whether the schema is Connect's Date, Time or Timestamp.
bool is_moment(const ConnectSchema& schema);

/// Returns the value if it fits its schema and is written as an integer, as dates and times are.
std::optional<std::int64_t> plain_integer(const ConnectSchema& schema, const ConnectValue& value);

/// The same for what is written as bytes, as decimals are. The result may point to `scratch`.
const std::string* plain_bytes(const ConnectSchema& schema, const ConnectValue& value,
                               std::string& scratch);

/// Lists and maps are looked into; a struct only has to be of the same schema.
bool fits_schema(const ConnectSchema& schema, const ConnectValue& value);

Result<> check_fits(const ConnectSchema& schema, const ConnectValue& value, std::string_view field);

struct SchemaHash {
  std::size_t operator()(const ConnectSchemaPtr& schema) const;
};
struct SchemaEqual {
  bool operator()(const ConnectSchemaPtr& left, const ConnectSchemaPtr& right) const {
    return equal_schemas(left, right);
  }
};

}  // namespace outrider
