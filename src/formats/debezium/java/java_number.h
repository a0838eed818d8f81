// Numbers as Java prints them: what Debezium's converters put on the wire.
//
// For double and float that is the text of Java 17: before Java 19 it is not always the shortest
// one (1.9999999999999998E23 for 2e23), and consumers may compare it. Pure functions. Errors:
// none; every value has a text.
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
