// ColumnKind: which Connect schema a column's type has, and how its text becomes a value.
//
// The rules of Debezium's PostgreSQL connector 3.8.0, quirks included. Pure. Errors: none; a type
// without a schema has no kind, and its column is no part of the row.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "core/model/table_facts.h"
#include "formats/debezium/column_values.h"
#include "formats/debezium/connect_data.h"

namespace outrider {

struct ColumnKind {
  enum class What : std::uint8_t {
    never,  ///< Has a schema, and no value ever: type name.
    text,
    boolean,
    int16,
    int32,
    int64,
    float32,
    float64,
    decimal,
    variable_decimal,
    decimal_text,
    decimal_double,
    money,
    bytea,
    bits,
    date,
    time,
    time_with_zone,
    timestamp,
    timestamp_with_zone,
    interval,
    hstore,
    point,
    array,
    lost_array,  ///< Of bits, whose schema is none of an array's.
    unknown,     ///< include.unknown.datatypes
  };
  What what = What::text;
  ConnectSchema schema;      ///< Not optional, without a default.
  bool has_default = false;  ///< The connector reads SQL defaults of this type.
  int scale = 0;             ///< Digits of a decimal or of a second's fraction.
  std::shared_ptr<const ColumnKind> element = {};
};

std::optional<ColumnKind> kind_of(const ColumnFacts& column, const ColumnSettings& settings);

/// The canonical text of a column (model/change.h) as its value; null where that is what Debezium
/// makes of it.
ConnectValue convert_text(const ColumnKind& kind, std::string_view text,
                          const ColumnSettings& settings);

/// What stands for a null in a column that says NOT NULL (a row older than that, or type name).
std::string_view fallback_text(const ColumnKind& kind);

}  // namespace outrider
