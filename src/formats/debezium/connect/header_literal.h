// Parses the constant header value of Kafka's InsertHeader transform.
//
// Kafka guesses the constant's type from its text, so that "1.0" is sent as "1". Text, booleans,
// null and plain numbers are read here with the same result. The function is pure.
#pragma once

#include <optional>
#include <string_view>

#include "formats/debezium/connect_data.h"

namespace outrider {

struct HeaderLiteral {
  ConnectSchemaPtr schema;
  ConnectValue value;
};

/// Parses an InsertHeader literal into a typed value. Returns nothing for text that Kafka may take
/// for a date, a time, a list, a map, a number with an exponent or one beyond 64 bits.
std::optional<HeaderLiteral> parse_header_literal(std::string_view text);

}  // namespace outrider
