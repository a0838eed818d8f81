// A key, value or header of a record of Kafka Connect: a value with its schema.
//
// Plain views: who hands one out says how long the value lives.
#pragma once

#include <string_view>

#include "formats/debezium/connect_data.h"

namespace outrider {

struct ConnectDatum {
  ConnectSchemaPtr schema;
  const ConnectValue* value = nullptr;  ///< Never null itself; it may hold null.
};

struct ConnectHeader {
  std::string_view name;
  ConnectDatum datum;
};

}  // namespace outrider
