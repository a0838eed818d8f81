// The SQL that tells whether a row was written by a recent transaction.
//
// age() counts from a transaction id that PostgreSQL fixes at its first call in a transaction. That
// call can come before the statement's snapshot: in an earlier statement, or in the planner, which
// evaluates age() of a constant for its estimates. A visible row can then have a negative age, so
// zero is no bound for recent rows. Pure.
#pragma once

#include <string>
#include <string_view>

namespace outrider {

/// The condition that `xid`, the xmin of a visible row, is `oldest` or later. An id beyond the
/// snapshot belongs to a frozen row, which kept it across a wraparound.
inline std::string written_since_sql(std::string_view xid, std::string_view oldest) {
  // The subqueries keep the planner from calling age().
  return "(pg_catalog.age(" + std::string(xid) +
         ") BETWEEN (SELECT least(0, pg_catalog.age(pg_catalog.xid("
         "pg_catalog.pg_snapshot_xmax(pg_catalog.pg_current_snapshot()))))) "
         "AND (SELECT pg_catalog.age(" +
         std::string(oldest) + ")))";
}

}  // namespace outrider
