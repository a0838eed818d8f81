// The unique key by which snapshots and recoveries read a table in pages. Pure.
#pragma once

#include <string>

namespace outrider {

/// Returns a subquery for the unique key of pg_class row `c`. Its row, if any, has `columns`, the
/// key's column names, and `covers_all`, whether it is unique across partitions and children.
std::string row_key_sql();

}  // namespace outrider
