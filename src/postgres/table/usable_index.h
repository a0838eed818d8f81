// Judges a table's indexes by their definitions, since migration tools choose their own names.
//
// The conditions are about the pg_index row `i`. Nothing here locks a table. Pure.
#pragma once

#include <string>
#include <string_view>

#include "core/model/change.h"

namespace outrider {

/// Returns a FROM item `i` with the valid B-tree indexes of the table that has this OID.
std::string usable_indexes_sql(std::string_view oid);

/// Returns the condition that the index begins with this column, in the column's own collation.
std::string index_begins_with_sql(const std::string& column);

/// The condition that a scan in one of the two directions serves a plain ORDER BY.
inline constexpr char kIndexSortsSql[] = "i.indoption[0] IN (0, 3)";

/// Returns the statement to advise for a missing index. `definition` follows the table's name.
std::string advised_index_sql(const QualifiedName& table, bool partitioned,
                              const std::string& definition);

}  // namespace outrider
