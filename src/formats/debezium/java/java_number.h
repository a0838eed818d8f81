// Numbers as Java prints them: what Debezium's converters put on the wire.
//
// For double and float that is the text of Java 19 and later. Pure functions. Errors: none; every
// value has a text.
#pragma once

#include <string>

#include "formats/debezium/connect_data.h"

namespace outrider {

/// Double.toString and Float.toString.
std::string java_double_text(double value);
std::string java_float_text(float value);

/// BigDecimal.toString: with an exponent as soon as the number is smaller than 0.000001.
std::string java_decimal_text(const ConnectDecimal& value);

}  // namespace outrider
