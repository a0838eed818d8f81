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

#include "config/config.h"
#include "core/model/change.h"
#include "postgres/table/column_traits.h"

namespace outrider {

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
  struct Assignment {
    std::string column;
    std::string value;  ///< In SQL.
  };
  /// Returns what marks a row as processed.
  std::vector<Assignment> mark_assignments() const;
  /// Returns the same as the list of an UPDATE's SET.
  std::string mark() const;
  /// Whether polling writes a time of its own into this column.
  bool writes(const std::string& column) const;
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
