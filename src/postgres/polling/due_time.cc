#include "postgres/polling/due_time.h"

#include <fmt/core.h>

#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"

namespace outrider {

DueTime DueTime::named_in(const PollingConfig& polling) {
  return {{polling.due_column}, polling.due_zone};
}

std::string DueTime::value(std::string_view row) const {
  const std::string time = fmt::format("{}{}", row, quote_identifier(column.name));
  return column.not_null ? time : fmt::format("coalesce({}, '-infinity')", time);
}

// The sum has the base type of a domain.
std::string DueTime::instant(std::string_view row) const {
  if (zone.empty() || column.type == kTimestamptzOid) return value(row);
  std::string local =
      fmt::format("({}::timestamp AT TIME ZONE {})", value(row), quote_literal(zone));
  if (lacks_zone()) return local;
  return fmt::format(
      R"(CASE
  WHEN pg_catalog.pg_typeof({time} + interval '0') = 'timestamp'::pg_catalog.regtype THEN {local}
  ELSE {time}::timestamptz
END)",
      fmt::arg("time", value(row)), fmt::arg("local", local));
}

std::string DueTime::local_clock() const {
  return "pg_catalog.clock_timestamp() AT TIME ZONE " + quote_literal(zone.empty() ? "UTC" : zone);
}

// The subquery reads the clock once, after the statement's snapshot. By now(), which is earlier, a
// row that was due at its commit could seem not to be, and be overtaken.
std::string DueTime::has_come(std::string_view row) const {
  std::string has_passed = fmt::format("{} <= (SELECT pg_catalog.clock_timestamp())", instant(row));
  if (!lacks_zone()) return has_passed;
  const std::string by_local_clock = fmt::format("{} <= (SELECT {})", value(row), local_clock());
  // The index can serve only the first condition. The second holds back a time of the hour that
  // comes twice in autumn until its second turn, so that no row is early or stops being due.
  return fmt::format("({} AND {})", by_local_clock, has_passed);
}

Error with_due_zone_remedy(Error error, const PollingConfig& polling) {
  constexpr std::string_view kInvalidParameter = "22023";
  if (polling.due_zone.empty() || error.code != kInvalidParameter) return error;
  error.hint =
      "set source.polling.due_zone to a name from the view pg_timezone_names, such as "
      "Europe/Berlin; the rows wait until then";
  return error;
}

}  // namespace outrider
