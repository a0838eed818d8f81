// What `outrider init` does under source.mode: polling for tables that exist already.
//
// They keep their columns. They get the indexes that they lack, the side table if they have no
// columns for refusals, and the trigger if it is asked for. A pattern's matches get no view of dead
// rows, which would stand in the way of the tenant's migrations.
#pragma once

#include <string>
#include <vector>

#include "postgres/client/sql_session.h"
#include "postgres/preflight/server_facts.h"
#include "postgres/schema/init_sql.h"

namespace outrider {

/// Fills in `options` for the tables that can be polled. Fails for a listed table that cannot;
/// doctor and the relay name such a match. Blocks.
Result<> examine_polled_tables(SqlSession& session, const ServerFacts& facts,
                               const PipelineConfig& pipeline, InitOptions& options);

void add_indexes_of_matches(const InitOptions& options, std::vector<InitStatement>& statements);

/// The same indexes for a tenant's migration. `table` is quoted already.
std::string polling_indexes_sql(const std::string& table, const PipelineConfig& pipeline);

}  // namespace outrider
