// DueTime builds the SQL for source.polling.due_column: the time before which a row is not sent.
//
// NULL is due at once, and a time without a zone is in source.polling.due_zone. `row` is an
// optional prefix like "o.". Pure.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"
#include "postgres/polling/bookkeeping.h"

namespace outrider {

inline constexpr char kDueZoneHint[] =
    "name the zone in which the application writes that column in source.polling.due_zone, such "
    "as UTC or America/New_York";

struct DueTime {
  ColumnTraits column;
  std::string zone = {};  ///< Polling requires it if lacks_zone().

  /// For a caller that has not looked up the column's type. No index serves its has_come().
  static DueTime named_in(const PollingConfig& polling);

  bool lacks_zone() const { return column.type == kTimestampOid; }
  /// The time as its index has it, which is never NULL.
  std::string value(std::string_view row = {}) const;
  /// The time as a timestamptz. It needs a session in UTC.
  std::string instant(std::string_view row = {}) const;
  /// The present time in the zone. It fails on a server that does not know that zone.
  std::string local_clock() const;
  /// The condition that a row is due. Once it holds, it goes on holding.
  std::string has_come(std::string_view row = {}) const;
};

/// Gives the server's error about an unknown due_zone its remedy, and leaves any other as it is.
Error with_due_zone_remedy(Error error, const PollingConfig& polling);

}  // namespace outrider
