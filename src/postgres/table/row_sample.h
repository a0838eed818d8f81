// Builds the query for a bounded sample of a table's rows, on which a guess about a column is
// tried.
//
// It takes the first and the last pages, since the last ones usually show what the application
// writes today. Of a partitioned table it takes the first rows. Pure.
#pragma once

#include <string>

#include "core/model/change.h"

namespace outrider {

/// Returns a subquery in parentheses with the select list `values`, for at most 4,800 rows.
std::string row_sample_sql(const QualifiedName& table, const std::string& values);

}  // namespace outrider
