// NotedTime: the times of the rows that were there when the clean-up began, which it has to keep.
//
// They come from its first survey, and are stored in the coverage. A pattern's match that could not
// be read then may hold newer unpublished rows, so it gets times of its own once it can be read.
// Pure. Limits: one entry for each such table, and one for each table that had rows.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace outrider {

/// Rows that were dated in the future have a span of their own, or a single one of them would keep
/// every new row until its time has come.
struct KeptTimes {
  std::string until;  ///< The newest time that was not in the future.
  std::string ahead_from = {};
  std::string ahead_to = {};

  /// From "until" or "until~from~to". Any other text keeps all rows.
  static KeptTimes decode(std::string_view text);
};

struct NotedTime {
  std::string column;
  std::string time;  ///< As KeptTimes reads it; empty: nothing was noted.
  /// By OID, the tables that the first survey left out. The time is empty until they are surveyed.
  std::map<std::string, std::string> own_times = {};
  /// By OID of the tables that had rows, TimeColumn::stamp(). Earlier releases noted none.
  std::optional<std::map<std::string, std::string>> stamps = {};

  /// The times that hold for the table with this OID; up to "infinity" if they are not known.
  KeptTimes times_for(const std::string& oid) const;
  /// For Coverage::rows_after and Coverage::time_columns.
  std::string encode() const;
  std::string encode_stamps() const;

  bool operator==(const NotedTime&) const = default;
};

NotedTime take_noted_time(const std::string& noted, std::string_view stamps = {});

}  // namespace outrider
