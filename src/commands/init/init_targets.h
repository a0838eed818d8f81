// Selects the pipelines that `outrider init` prepares, and the database to connect to for each.
//
// With one pipeline, --dsn is used unchanged. With several, it supplies only the login and the
// server: each pipeline's database comes from its own source.dsn, so that no slot is created in the
// wrong database. Nothing here opens a connection. Errors are of kind `configuration`.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "commands/init/init_command.h"
#include "postgres/client/conninfo.h"
#include "postgres/client/sql_session.h"
#include "postgres/preflight/server_facts.h"

namespace outrider {

struct InitTarget {
  PipelineConfig pipeline;
  /// The connection string with its secrets resolved; empty if none was given.
  std::string conninfo;
  /// Identifies the target's database, as a conninfo without credentials. It is empty if all
  /// targets share one database.
  std::string database = {};
  std::span<const PipelineConfig> siblings = {};  ///< All pipelines of the configuration.
};

/// Loads the configuration, which may be incomplete. The slot, publication and table names in
/// `flags` override it.
Result<LoadedConfig> load_for_init(LoadRequest request, const InitFlags& flags);

/// Returns the pipeline that `flags` selects, from the configuration of load_for_init().
Result<PipelineConfig> choose_pipeline(const Config& config, const InitFlags& flags);

/// Returns the pipelines to prepare, at least one, each with its connection string.
Result<std::vector<InitTarget>> init_targets(const Config& config, const InitFlags& flags);

/// Fails if init is connected to a different database than the relay uses, or if it would create a
/// lower-case duplicate of an existing table because the name was typed without double quotes.
Result<> check_intended_target(SqlSession& session, const PipelineConfig& pipeline,
                               const ServerFacts& facts);

/// Parses `dsn` without resolving its passwords, which an administrator need not have.
Result<ConninfoParameters> parameters_without_passwords(const SecretText& dsn);

/// Returns the parameters that name the server.
ConninfoParameters server_of(const ConninfoParameters& all);

}  // namespace outrider
