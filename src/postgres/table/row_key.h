// The unique key that identifies the rows of a table. Pure.
#pragma once

#include <string>

namespace outrider {

/// Returns a subquery for the unique key of pg_class row `c`. Its row, if any, has `columns`, the
/// key's column names, and `covers_all`, whether it is unique across partitions and children.
std::string row_key_sql();

/// A subquery for the numbers of the primary key's `columns`. Receipts take no other key, since
/// their stored hashes must not change with an index.
inline constexpr char kPrimaryKeySql[] =
    R"(SELECT conkey AS columns
FROM pg_catalog.pg_constraint
WHERE conrelid = c.oid AND contype = 'p'
OFFSET 0)";

}  // namespace outrider
