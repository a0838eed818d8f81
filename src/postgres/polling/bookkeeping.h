// Bookkeeping describes the columns in which polling records a row's outcome, and builds their SQL.
//
// The columns are configured or recognised by name, and may be missing. Values are fitted to each
// column's type and length, because one rejected value would roll back a whole batch. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "outrider/config/config.h"
#include "outrider/model/change.h"

namespace outrider {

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
  bool counts = false;                   ///< Its own sequence gives out one number at a time.

  /// The default without quotes and casts, or nullopt if it is NULL or not a constant.
  std::optional<std::string> constant_default() const;
  bool can_hold_status() const { return is_text() || is_integer() || !labels.empty(); }
  bool is_integer() const { return type == kInt2Oid || type == kInt4Oid || type == kInt8Oid; }
  bool is_time() const { return type == kTimestamptzOid || type == kTimestampOid; }
  bool is_time_or_date() const { return is_time() || type == kDateOid; }
  bool is_text() const { return type == kTextOid || type == kVarcharOid || type == kBpcharOid; }
};

/// Returns an SQL expression that reads a column's default without locking its table. `attribute`
/// is the alias of the column's pg_attribute row.
std::string column_default_sql(std::string_view attribute);

/// Returns the SQL condition that a time is set, and is no placeholder for "not yet" such as
/// 0001-01-01, 1970-01-01 or 9999-12-31.
std::string is_real_time_sql(const std::string& time);

const ColumnTraits* find_traits(std::span<const ColumnTraits> columns, std::string_view name);

struct Bookkeeping {
  /// The column that flags a published row: the configured one, `processed_at` or `processed`.
  /// Without it and a status, a row is pending until it is deleted.
  std::optional<ColumnTraits> processed;
  /// If there is one, it alone tells whether a row waits. A row may then be in a third state.
  std::optional<ColumnTraits> status;
  std::optional<ColumnTraits> sent_time;  ///< Is only written, together with `processed`.
  MarkConfig marks;
  // Each of these columns is nullopt if it is missing or its type cannot hold what polling writes.
  std::optional<ColumnTraits> attempts;
  std::optional<ColumnTraits> retry_after;
  std::optional<ColumnTraits> last_error;

  static Bookkeeping of(std::span<const ColumnTraits> columns, const MarkConfig& marks);

  /// The column that tells whether a row waits.
  const std::optional<ColumnTraits>& decider() const { return status ? status : processed; }

  /// Whether failed deliveries are recorded in the outbox row, not in outrider.polling_refusals.
  bool notes_refusals() const { return attempts && retry_after; }
  /// Whether false or 0 in the `processed` column means "not processed", as NULL does.
  bool has_flag() const;
  /// Whether a row with 0 in the `processed` column is passed over.
  bool skips_zero() const { return !status && processed && processed->is_integer() && !has_flag(); }
  /// Returns whether the `processed` column can hold both states of a row: pending and published.
  bool can_mark() const;
  /// Returns whether the default of the `processed` column means "not yet published".
  bool new_rows_wait() const;
  /// Returns the SQL value of the `processed` column that means "not yet published".
  const char* waiting_value() const;
  /// Returns whether published rows get a time, from which the clean-up counts their retention.
  bool marks_with_time() const;

  /// Returns the SQL condition that a row is not processed. `row` is an optional prefix like "o.".
  std::string waits(std::string_view row = {}) const;
  /// Returns the SQL condition that a row waits or was sent.
  std::string is_event(std::string_view row = {}) const;
  /// Whether this value of decider() means that the row is not processed.
  bool waits_with(const ColumnValue& value) const;
  /// Returns the SQL assignment that marks a row as processed.
  std::string mark() const;
  /// Converts a timestamptz expression to the type in which the retry time is stored.
  std::string as_retry_time(const std::string& time) const;
  /// The highest count that `attempts` can hold.
  std::int64_t attempts_limit() const;
  /// Returns the SQL value that stores `text` in `last_error`, cut to the column's length.
  std::string error_value(const std::string& text) const;
  /// Returns the SQL expression that reads a row's `last_error` as text.
  std::string error_text(std::string_view row) const;
};

}  // namespace outrider
