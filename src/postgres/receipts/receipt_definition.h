// ReceiptDefinition says how one pipeline identifies and selects the rows of one outbox table.
//
// It is stored in outrider.receipt_tables, so that the clean-up of another pipeline can check these
// receipts too. The functions build SQL about the row `o`. They need the pinned session settings,
// which give a key the same text as in the stream. Pure. Rules: docs/internals/design/receipts.md.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "config/config.h"
#include "core/route/event_filter.h"

namespace outrider {

/// A row's time in whole seconds since 1970. Receipts are stored and looked up by it.
using Second = std::int64_t;
/// The second of a row whose time is NULL or infinite. It is below every real one.
inline constexpr Second kUndated = -1'000'000'000'000;
inline constexpr Second kEndOfTime = 10'000'000'000'000;

inline constexpr Second kDayInSeconds = 86'400;

inline Second second_of(WallTime time) {
  return std::chrono::floor<std::chrono::seconds>(time).time_since_epoch().count();
}

/// So far the floor trails the newest receipts, and by such steps it follows them.
inline constexpr Second kFloorTrail = 600;
inline constexpr Second kFloorStep = 60;
/// A time without a zone may be local time.
inline constexpr Second kZoneAheadMax = Second{14} * 3'600;
inline constexpr Second kZoneBehindMax = Second{12} * 3'600;

/// A table is compared in slices, each of which ends with the second in which its receipts reach so
/// many hashes. The server holds those in memory.
inline constexpr std::int64_t kSliceHashes = 50'000;

/// Stands between the columns in the text of a key.
inline constexpr char kKeySeparator = '\x1f';

/// Sets of the values of outrider.receipts.kind, as SQL lists.
inline constexpr char kSentKinds[] = "('s', 'f')";
inline constexpr char kSettledKinds[] = "('s', 'f', 'a')";
inline constexpr char kEarlierKinds[] = "('e')";
inline constexpr char kAllKinds[] = "('s', 'f', 'a', 'e')";

struct ReceiptDefinition {
  /// The columns of the primary key without the time column, which partitioning adds to a key.
  std::vector<std::string> key;
  std::string time;
  /// The time column's type and precision. A conversion to another can change the values.
  std::string time_type;
  FilterConfig filter;
  TypePlace type_place;   ///< Used only with a filter.
  std::string row = "o";  ///< How the SQL names the row. It is not stored.

  std::string encode() const;
  static std::optional<ReceiptDefinition> decode(std::string_view text);

  bool has_time_type(std::uint32_t oid) const {
    return time_type.starts_with(std::to_string(oid) + '(');
  }
  bool lacks_zone() const { return has_time_type(kTimestampOid); }

  /// If `row` is empty, this and between_sql() give the column's bare name.
  std::string time_sql() const;
  std::string second_sql() const;
  std::string hash_sql() const;
  std::string selected_sql() const;
  /// Whether the row's second is at least `from` and below `until`. An index can answer this.
  std::string between_sql(Second from, Second until) const;
};

// The hash and the second of a row, from expressions for the text of its key and for its time. Both
// are stored, so the formulas must never change.
std::string receipt_hash_sql(std::string_view key, std::string_view time);
std::string receipt_second_sql(std::string_view time);

/// Begins a transaction that joins rows with receipts. The planner takes the newest rows for few,
/// and would compare each with every receipt.
inline constexpr char kJoinSettings[] =
    "SET LOCAL enable_nestloop = off; SET LOCAL enable_mergejoin = off; "
    "SET LOCAL max_parallel_workers_per_gather = 0; ";

inline constexpr char kSliceSettings[] = "SET LOCAL enable_sort = off; ";

/// The receipts of one pipeline for one table.
struct TableReceipts {
  std::string slot;
  std::string outbox;  ///< The table's name, as quote_table_name() gives it.
  ReceiptDefinition definition;
  Second first_second = kUndated;

  /// The condition on a row of outrider.receipts or receipt_tables, which has this alias.
  std::string own_sql(std::string_view alias) const;
  /// When the row got a receipt of these kinds, or NULL. This searches the receipts of the row's
  /// second, so it suits few rows.
  std::string written_at_sql(std::string_view kinds) const;
  /// Whether the row's time alone shows that it predates the receipts.
  std::string predates_sql() const;
  /// Whether the pipeline owes the row and has no receipt for it. A row in flight is such a row.
  std::string unsent_sql() const;

  /// A query of each `hash` in the receipts of these kinds and seconds.
  std::string hashes_sql(std::string_view kinds, std::string_view seconds) const;
  /// A query of the `second` and `hash` of the unsent rows in a span. It needs kJoinSettings.
  std::string unsent_rows_sql(Second from, Second until) const;
  /// An expression for the end of the slice that begins at `from`, which is at most `until`. It
  /// needs kSliceSettings.
  std::string slice_end_sql(Second from, Second until) const;
  /// Writes receipts for the result of a query that has the columns `second` and `hash`.
  std::string insert_sql(char kind, std::string_view rows) const;
};

}  // namespace outrider
