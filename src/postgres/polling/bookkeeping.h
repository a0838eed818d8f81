// Bookkeeping describes the columns in which polling records a row's outcome, and builds their SQL.
//
// The columns are recognised by name and may be missing. Values are fitted to each column's type
// and length, because one rejected value would roll back the marks of a whole batch. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "outrider/model/change.h"

namespace outrider {

/// A column as the catalog describes it. For a domain, the type is the underlying one.
struct ColumnTraits {
  std::string name;
  std::uint32_t type = 0;
  std::int32_t typmod = -1;
  bool not_null = false;
  bool has_default = false;
  bool is_serial = false;  ///< A sequence fills it.
  bool is_unique = false;
  bool is_checked = false;  ///< A CHECK may refuse a value, and PL/pgSQL is there to catch that.
  std::string default_value = "NULL";  ///< As column_default_sql() gives it.

  bool is_integer() const { return type == kInt2Oid || type == kInt4Oid || type == kInt8Oid; }
  bool is_time() const { return type == kTimestamptzOid || type == kTimestampOid; }
  bool is_text() const { return type == kTextOid || type == kVarcharOid || type == kBpcharOid; }
};

/// The SQL expression for the default of the column with this pg_attribute row. It locks no table.
std::string column_default_sql(std::string_view attribute);

const ColumnTraits* find_traits(std::span<const ColumnTraits> columns, std::string_view name);

struct Bookkeeping {
  /// `processed_at`, or else `processed`. Without it every row waits until it is deleted.
  std::optional<ColumnTraits> processed;
  // Each is left out if its type cannot hold what polling would write.
  std::optional<ColumnTraits> attempts;
  std::optional<ColumnTraits> retry_after;
  std::optional<ColumnTraits> last_error;

  static Bookkeeping of(std::span<const ColumnTraits> columns);

  /// Whether rejections are recorded in the row itself, rather than in outrider.polling_refusals.
  bool notes_refusals() const { return attempts && retry_after; }
  /// Whether `processed` can tell a new row from a published one, and can take a mark.
  bool can_mark() const;
  /// Whether the default of `processed` leaves a new row unmarked.
  bool new_rows_wait() const;
  /// The value of `processed` that leaves a row unmarked.
  const char* waiting_value() const;
  /// Whether the mark is a time in `processed_at`, which the clean-up needs.
  bool marks_with_time() const;

  /// The condition that a row is not processed. `row` is empty, or an alias with its dot.
  std::string waits(std::string_view row = {}) const;
  /// Whether this value of `processed` means that the row is not processed.
  bool waits_with(const ColumnValue& value) const;
  /// The assignment that marks a row as processed.
  std::string mark() const;
  /// Converts a timestamptz expression to the type in which the retry time is stored.
  std::string as_retry_time(const std::string& time) const;
  /// The highest count that `attempts` can hold.
  std::int64_t attempts_limit() const;
  /// The value for `last_error`, cut to the column's length.
  std::string error_value(const std::string& text) const;
  /// The text of `last_error` in a row.
  std::string error_text(std::string_view row) const;
};

}  // namespace outrider
