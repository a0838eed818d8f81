// Connect values as text: Java's toString, and the text that SimpleHeaderConverter writes.
//
// Text inside a value is UTF-8 in which half of a surrogate pair may stand alone (three bytes from
// ED A0 80 on), because a JSON payload can name one by an escape; put_java_utf8 writes what Java
// sends for it. Pure; the functions append to `out`. Errors: none, every value has a text.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "formats/debezium/connect_data.h"

namespace outrider {

/// String.valueOf(value). A byte[] has no stable text in Java (`[B@1b2c3d` with another number for
/// each object); here the number comes from the bytes, so that equal keys stay together.
void put_java_text(const ConnectValue& value, std::string& out);

/// Values.convertToString: text as it is, bytes in base64, the rest like JSON.
void put_header_text(const ConnectValue& value, std::string& out);

/// Whether a lone half of a surrogate pair is in it, which has no UTF-8 form.
bool has_lone_surrogate(std::string_view text);

/// String.getBytes: lone surrogates become '?'.
void put_java_utf8(std::string_view text, std::string& out);

/// The value of a struct's field as Struct.get gives it: a null becomes the schema's default.
const ConnectValue& field_or_default(const ConnectStruct& row, std::size_t field);

}  // namespace outrider
