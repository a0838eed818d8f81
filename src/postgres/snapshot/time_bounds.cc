#include "postgres/snapshot/time_bounds.h"

#include <fmt/core.h>

#include <utility>

#include "core/model/change.h"
#include "postgres/receipts/receipt_definition.h"

namespace outrider {
namespace {

/// Types from this OID on are the user's own, such as domains.
constexpr std::uint32_t kFirstUserTypeOid = 16'384;

}  // namespace

TimeBounds::TimeBounds(std::string column, std::uint32_t type, Doubt doubt)
    : column_(std::move(column)), type_(type), doubt_(doubt) {}

std::string TimeBounds::since(const std::string& time) const {
  return fmt::format("{} >= {}", column_, shifted(time, doubt_ == Doubt::includes));
}

std::string TimeBounds::until(const std::string& time) const {
  return fmt::format("{} < {}", column_, shifted(time, doubt_ == Doubt::leaves_out));
}

// The earliest or the latest that a clock anywhere showed at that time.
std::string TimeBounds::shifted(const std::string& time, bool to_earliest) const {
  const bool is_domain = type_ >= kFirstUserTypeOid;
  if (type_ != kTimestampOid && type_ != kDateOid && !is_domain) return time;
  const Second behind = kZoneBehindMax + (type_ == kDateOid ? kDayInSeconds : 0);
  std::string local = fmt::format("({})::timestamptz + interval '{} seconds'", time,
                                  to_earliest ? -behind : kZoneAheadMax);
  if (!is_domain) return local;
  // The sum has the base type of the domain.
  return fmt::format(
      R"(CASE
  WHEN pg_catalog.pg_typeof({column} + interval '0') = 'timestamp'::pg_catalog.regtype THEN {local}
  ELSE {time}
END)",
      fmt::arg("column", column_), fmt::arg("local", local), fmt::arg("time", time));
}

}  // namespace outrider
