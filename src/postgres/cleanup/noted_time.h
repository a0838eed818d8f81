// NotedTime holds the times of the rows that predate the clean-up, which must keep them.
//
// The times come from the first survey and are stored in the coverage. A pattern's match that was
// unreadable then may hold newer unpublished rows, so it gets its own times later. Pure. Limits:
// one entry for each such table, and one for each table that had rows.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace outrider {

/// Future-dated rows get a separate span, or one of them would block the clean-up until its date.
struct KeptTimes {
  std::string until;  ///< The newest time that was not in the future.
  std::string ahead_from = {};
  std::string ahead_to = {};

  /// Parses "until" or "until~from~to". Any other text keeps all rows.
  static KeptTimes decode(std::string_view text);
};

struct NotedTime {
  std::string column;
  std::string time;  ///< An encoded KeptTimes, or empty before the first survey.
  /// The times of tables that the first survey skipped, by OID; empty until they are surveyed.
  std::map<std::string, std::string> own_times = {};
  /// The TimeColumn::stamp() of each table that had rows, by OID. Earlier releases stored none.
  std::optional<std::map<std::string, std::string>> stamps = {};

  /// The times that hold for the table with this OID; up to "infinity" if they are not known.
  KeptTimes times_for(const std::string& oid) const;
  /// These encode the values for Coverage::rows_after and Coverage::time_columns.
  std::string encode() const;
  std::string encode_stamps() const;

  bool operator==(const NotedTime&) const = default;
};

NotedTime take_noted_time(const std::string& noted, std::string_view stamps = {});

}  // namespace outrider
