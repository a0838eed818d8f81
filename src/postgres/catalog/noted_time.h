// NotedTime holds the time range of the rows that existed when the clean-up first ran. Those rows
// may be unpublished, so the clean-up must not delete them.
//
// The range comes from the first full table scan and is stored in Coverage. A table that was
// unreadable then, or has been in doubt since, may hold newer unpublished rows, so it gets its own
// range. There is one entry for each such table, and one for each table that had rows. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace outrider {

/// The time ranges in which the clean-up must not delete rows. Future-dated rows get a separate
/// range; otherwise a single such row would block all deletion until its date.
struct KeptTimes {
  std::string until;  ///< The newest row timestamp that was not in the future when it was read.
  std::string ahead_from = {};
  std::string ahead_to = {};

  /// Parses "until" or "until~from~to". Any other text makes the clean-up keep all rows.
  static KeptTimes decode(std::string_view text);
};

struct NotedTime {
  std::string column;
  /// The time ranges in which rows must not be deleted, as an encoded KeptTimes. Empty before the
  /// first full table scan.
  std::string time;
  /// For each table that is left out of `time`, by OID, the time ranges in which rows must
  /// not be deleted. A value is empty until its table is scanned.
  std::map<std::string, std::string> own_times = {};
  /// Maps the OID of each table that had rows to the version of its time column, to detect a later
  /// ALTER. It is nullopt in checkpoints of earlier releases.
  std::optional<std::map<std::string, std::string>> stamps = {};

  /// Returns the time ranges in which this table's rows must not be deleted. If they are unknown,
  /// the result extends to "infinity", which protects every row.
  KeptTimes times_for(const std::string& oid) const;
  /// These serialise the time ranges and the column versions for the checkpoint, which holds them
  /// in Coverage::rows_after and Coverage::time_columns.
  std::string encode() const;
  std::string encode_stamps() const;

  bool operator==(const NotedTime&) const = default;
};

NotedTime take_noted_time(const std::string& noted, std::string_view stamps = {});

}  // namespace outrider
