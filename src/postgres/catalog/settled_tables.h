// The query for the tables that wal2json may leave out, where it cannot be told which ones to send.
//
// wal2json filters by name. So the query lists only tables whose name and columns have not changed
// within the slot's backlog, and PartitionMap picks those that cannot hold events. It reads
// catalogs only. Pure.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "core/model/change.h"
#include "postgres/client/query_result.h"

namespace outrider {

/// wal2json compares every row with every name of its list, so only the busiest tables get one.
inline constexpr std::size_t kLeftOutTablesMax = 500;

std::string settled_tables_sql(const std::string& slot);
std::vector<Relation> take_settled_tables(const QueryResult& rows);

}  // namespace outrider
