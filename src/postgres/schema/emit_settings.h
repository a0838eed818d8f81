// The settings of outrider.emit() that can lose events if they do not suit the pipeline.
//
// sql/emit.sql records them in the functions that it installs, so they hold for callers in every
// language, and init and doctor read them from there. Calls with a session block. Refusals are of
// kind `configuration`.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "postgres/preflight/server_facts.h"
#include "postgres/schema/init_sql.h"

namespace outrider {

class SqlSession;

/// What is wrong with the installed functions that write to one of a pipeline's tables.
struct EmitFindings {
  std::optional<Error> fault;     ///< They lose events.
  std::optional<Error> outdated;  ///< They are of an earlier release, or lack an order column.
};

Result<EmitFindings> examine_emit(SqlSession& session, const ServerFacts& facts,
                                  const PipelineConfig& pipeline);

/// Returns the table that the installed outrider.emit() writes to, if it can tell.
std::optional<QualifiedName> emit_table(SqlSession& session);

/// The refusal of --delete-at-once for a table that another configuration polls.
Error polled_rows_must_stay();

/// Checks InitOptions::payload_type and delete_at_once, as far as that needs no database.
Result<> check_row_options(const PipelineConfig& pipeline, const InitOptions& options);

/// Completes `options` with the installed setting, and checks the outcome against the database.
Result<> follow_installed_emit(SqlSession& session, const ServerFacts& facts,
                               const PipelineConfig& pipeline, InitOptions& options,
                               std::vector<Error>& warnings);

/// Returns the outbox column names to pass to sql/emit.sql. An empty name lets the script detect
/// that column itself.
ColumnMapping emit_columns(const OutboxConfig& outbox);

/// Returns the settings as variables of sql/emit.sql.
ScriptSettings emit_setting_variables(const PipelineConfig& pipeline, const InitOptions& options);

/// Returns a query with a row if the functions are installed with that setting.
std::string emit_deletes_sql(bool deletes);

}  // namespace outrider
