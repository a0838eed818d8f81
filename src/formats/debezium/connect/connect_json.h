// Connect values and schemas as Kafka Connect's JsonConverter writes them, byte for byte.
//
// Members stand in the order of the schema, nulls are written out, text is UTF-8 with characters
// beyond U+FFFF as two escapes. Pure; the functions append to `out`. Errors: `poison` where
// Debezium's task would end: a value that is not of its schema's type, or a null where the schema
// allows none.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"
#include "formats/debezium/connect_data.h"

namespace outrider {

struct JsonFormat {
  bool numeric_decimals = false;  ///< decimal.format=NUMERIC; else base64 of the digits.
  bool nulls_to_defaults = true;  ///< replace.null.with.default
};

/// `schema` may be nothing: then the value's own type counts.
Result<> put_json_value(const ConnectSchema* schema, const ConnectValue& value,
                        const JsonFormat& format, std::string& out);

Result<> put_json_schema(const ConnectSchema& schema, const JsonFormat& format, std::string& out);

/// NaN and the infinities stand in quotes.
void put_json_real(const std::string& text, bool finite, std::string& out);

enum class NonAscii { checked, as_is };

/// Text in quotes. If it is `checked`, bytes that are no UTF-8 become U+FFFD, one each.
void put_json_text(std::string_view text, std::string& out, NonAscii non_ascii = NonAscii::checked);

/// As Jackson writes into a String: characters beyond U+FFFF are not escaped.
inline void append_json_text(std::string& json, std::string_view text) {
  put_json_text(text, json, NonAscii::as_is);
}

}  // namespace outrider
