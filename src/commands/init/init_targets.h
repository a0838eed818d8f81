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

/// Returns the pipelines to prepare, at least one, each with its connection string.
Result<std::vector<InitTarget>> init_targets(const Config& config, const InitFlags& flags);

}  // namespace outrider
