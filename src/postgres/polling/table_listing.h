// Lists the tables that a pipeline polls, when outbox.tables names several tables or a pattern.
//
// One statement finds them and checks them against the catalogs; it locks no table. The relay and
// doctor both use it. Pure. Thread: any.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "config/config.h"
#include "core/route/table_rule.h"
#include "postgres/client/query_result.h"

namespace outrider {

/// Returns whether `rule` can select several tables. If so, one failing table must not stop others.
inline bool selects_several(const TableRule& rule) {
  return rule.has_patterns() || rule.names().size() != 1;
}

struct ListedTable {
  QualifiedName name;
  std::string oid;
  /// A fingerprint that changes when the table is replaced, gets a column, or its grants change.
  std::string version;
  std::optional<Error> fault;  ///< Why the table cannot be polled.
};

struct TableListing {
  int backend_pid = 0;
  std::vector<ListedTable> tables;
};

std::string table_listing_sql(const TableRule& rule, const PollingConfig& polling);
/// Parses the result of table_listing_sql(). Fails if the server is a standby.
Result<TableListing> take_table_listing(const QueryResult& rows, const PollingConfig& polling);

}  // namespace outrider
