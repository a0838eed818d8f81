// What `outrider init` grants on the outbox tables, to the relay and to the application.
//
// Which privileges the relay needs is decided in outbox_access.h. It reaches partitions and
// inheritance children through their outbox table, so they need no grant of their own. Pure.
#pragma once

#include <string>
#include <vector>

#include "outrider/config/config.h"
#include "outrider/route/table_rule.h"
#include "postgres/schema/init_sql.h"

namespace outrider {

/// The privileges on each outbox table. Both roles get SELECT: the relay for `verify` and
/// `republish`, the application for INSERT … RETURNING. `minimal_grants` leaves those uses out.
std::vector<std::string> relay_privileges(const PipelineConfig& pipeline,
                                          const InitOptions& options);
std::vector<std::string> app_privileges(const InitOptions& options);

/// Adds the relay role's grants on the listed tables, the matching tables and their schemas.
void add_relay_grants(const PipelineConfig& pipeline, const TableRule& rule,
                      const InitOptions& options, std::vector<InitStatement>& statements);

/// Grants TEMPORARY, since `change-over --to polling` keeps row ids in a temporary table.
InitStatement grant_temporary_tables(const std::string& database, const std::string& role);

/// Adds the grants for an INSERT: on the schema, table, inheritance children and sequences.
void add_insert_grants(const TableRule& rule, const InitOptions& options,
                       std::vector<InitStatement>& statements);

}  // namespace outrider
