#include "postgres/polling/due_time.h"

#include <fmt/core.h>

#include "core/route/outbox_layout.h"

namespace outrider {

std::string DueTime::value(std::string_view row) const {
  const std::string time = fmt::format("{}{}", row, quote_identifier(column.name));
  return column.not_null ? time : fmt::format("coalesce({}, '-infinity')", time);
}

// The subquery reads the clock once, after the statement's snapshot. By now(), which is earlier, a
// row that was due at its commit could seem not to be, and be overtaken.
std::string DueTime::has_come(std::string_view row) const {
  return fmt::format("{} <= (SELECT pg_catalog.clock_timestamp(){})", value(row),
                     column.type == kTimestampOid ? " AT TIME ZONE 'UTC'" : "");
}

}  // namespace outrider
