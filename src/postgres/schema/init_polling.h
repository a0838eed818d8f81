// The part of `outrider init` that prepares existing tables for source.mode: polling.
//
// Init leaves their columns unchanged. It adds missing indexes, outrider.polling_refusals if a
// table has no columns to record rejections, and the NOTIFY trigger on request. Pattern-matched
// tables get no view of permanently rejected rows, since a view would block a tenant's migrations.
#pragma once

#include <string>
#include <vector>

#include "postgres/client/sql_session.h"
#include "postgres/preflight/server_facts.h"
#include "postgres/schema/init_sql.h"

namespace outrider {

/// Inspects the outbox tables with blocking queries, and records in `options` what they need for
/// polling. A table that cannot be polled is an error if it is configured by name; if it only
/// matches a pattern, it is left for `outrider doctor` and the relay to report. A warning proposes
/// options for the marks that a table seems to have.
Result<> examine_polled_tables(SqlSession& session, const ServerFacts& facts,
                               const PipelineConfig& pipeline, InitOptions& options,
                               std::vector<Error>& warnings);

void add_indexes_of_matches(const InitOptions& options, std::vector<InitStatement>& statements);

/// Returns SQL that creates the polling indexes in a tenant's migration. `table` is already quoted.
std::string polling_indexes_sql(const std::string& table, const PipelineConfig& pipeline);

}  // namespace outrider
