// The files of sql/ that `outrider init` installs on request (--with, --only).
//
// Each script runs unmodified, with the configured names passed as psql variables. The objects that
// init creates by default (role, table, publication and so on) come from init_sql.cc, even if they
// are requested by script name. Pure; errors are of kind `configuration`.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "core/route/table_rule.h"
#include "postgres/schema/init_sql.h"

namespace outrider {

/// Parses the names of optional SQL scripts, as users give them to --with or --only.
Result<HelperNames> parse_helper_names(const std::vector<std::string>& names);

/// Returns whether one of the requested SQL scripts creates the outbox table, in any layout.
bool wants_table_helper(const InitOptions& options);

/// Returns the statement that creates `table`, if missing, with the fixed columns of an sql/ file.
Result<InitStatement> fixed_layout_statement(std::string_view file, const QualifiedName& table,
                                             const PipelineConfig& pipeline);

/// Creates the daily partitions of a partitioned `table`.
InitStatement partitions_statement(const QualifiedName& table, const CleanupConfig& cleanup);

/// Adds the requested functions, triggers and auxiliary tables, and grants for
/// InitOptions::app_role.
Result<> add_helper_statements(const PipelineConfig& pipeline, const TableRule& rule,
                               const InitOptions& options, std::vector<InitStatement>& statements);

}  // namespace outrider
