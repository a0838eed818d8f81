// Builds the grants on the outbox tables that `outrider init` gives the relay and the application.
//
// outbox_access.h decides which privileges the relay needs. The relay accesses partitions and
// inheritance children through the parent table, so it needs no grant on them. Pure.
#pragma once

#include <string>
#include <vector>

#include "config/config.h"
#include "core/route/table_rule.h"
#include "postgres/schema/init_sql.h"

namespace outrider {

/// These return the privileges to grant on each outbox table. Unless `minimal_grants` is set, both
/// add SELECT: the relay uses it for `verify` and `republish`, the application for INSERT …
/// RETURNING.
std::vector<std::string> relay_privileges(const PipelineConfig& pipeline,
                                          const InitOptions& options);
std::vector<std::string> app_privileges(const InitOptions& options);

/// Adds the relay role's grants on the outbox tables, named or pattern-matched, and their schemas.
void add_relay_grants(const PipelineConfig& pipeline, const TableRule& rule,
                      const InitOptions& options, std::vector<InitStatement>& statements);

/// Grants TEMPORARY, since `change-over --to polling` keeps row ids in a temporary table.
InitStatement grant_temporary_tables(const std::string& database, const std::string& role);

/// Adds the grants that the application needs to insert events: on the schema, the table, its
/// inheritance children and its sequences.
void add_insert_grants(const TableRule& rule, const InitOptions& options,
                       std::vector<InitStatement>& statements);

}  // namespace outrider
