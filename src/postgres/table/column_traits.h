// ColumnTraits holds what the catalog says of one column of an outbox table. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/model/change.h"

namespace outrider {

inline bool is_timestamp_type(std::int64_t oid) {
  return oid == kTimestamptzOid || oid == kTimestampOid;
}

/// A column as the catalog describes it. For a domain, the type is the underlying one.
struct ColumnTraits {
  std::string name;
  std::uint32_t type = 0;
  std::int32_t typmod = -1;
  bool not_null = false;
  bool has_default = false;
  bool is_serial = false;  ///< True if the column takes its values from a sequence.
  bool is_unique = false;
  /// True if a CHECK constraint may reject a value, and PL/pgSQL is available to catch that error.
  bool is_checked = false;
  std::string default_value = "NULL";    ///< The column's default as SQL text.
  std::vector<std::string> labels = {};  ///< Of an enum.
  /// How many numbers a session takes at once from its sequence; 0 if that gives no order.
  std::int64_t sequence_cache = 0;

  /// The default without quotes and casts, or nullopt if it is NULL or not a constant.
  std::optional<std::string> constant_default() const;
  /// Whether the default reads the clock, as now() does.
  bool defaults_to_clock() const;
  /// The zone that the default names with AT TIME ZONE; empty if it goes by the session's.
  std::string zone_of_default() const;
  bool counts() const { return sequence_cache == 1; }
  bool can_hold_status() const { return is_text() || is_integer() || !labels.empty(); }
  bool is_integer() const { return type == kInt2Oid || type == kInt4Oid || type == kInt8Oid; }
  bool is_time() const { return is_timestamp_type(type); }
  bool is_time_or_date() const { return is_time() || type == kDateOid; }
  bool is_text() const { return type == kTextOid || type == kVarcharOid || type == kBpcharOid; }
};

/// Returns an SQL expression that reads a column's default without locking its table. `attribute`
/// is the alias of the column's pg_attribute row.
std::string column_default_sql(std::string_view attribute);
/// The same for ColumnTraits::sequence_cache, which is NULL in place of 0.
std::string sequence_cache_sql(std::string_view attribute);

/// Returns the SQL condition that a time is set, and is no placeholder for "not yet" such as
/// 0001-01-01, 1970-01-01 or 9999-12-31.
std::string is_real_time_sql(const std::string& time);

const ColumnTraits* find_traits(std::span<const ColumnTraits> columns, std::string_view name);

}  // namespace outrider
