// Finds relays that poll a table. They have no slot, so only their grants and scans show them.
//
// A stopped relay that has the pipeline's own role leaves no trace. Blocks; for commands. Errors
// are those of the session.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/result.h"
#include "config/config.h"
#include "core/model/change.h"
#include "postgres/client/sql_session.h"

namespace outrider {

/// Returns an SQL expression for the table's OID. Unlike a cast, it needs no right on the schema.
std::string table_oid_sql(const QualifiedName& table);

/// Returns the tables that may be polled once the relays of `pipeline` are stopped, and by whom.
Result<std::map<QualifiedName, std::string>> find_pollers(SqlSession& session,
                                                          const PipelineConfig& pipeline,
                                                          const std::vector<QualifiedName>& tables);

}  // namespace outrider
