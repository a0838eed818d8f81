// Which pipelines `outrider init` prepares, and in which database each.
//
// With one pipeline, --dsn is used as it is. With several it only says who logs in, and where: each
// pipeline gets the database of its own source.dsn, so that no slot is created in another's. Reads
// the configuration and its references, and connects to nothing. Errors are `configuration`.
#pragma once

#include <string>
#include <vector>

#include "commands/init_command.h"
#include "postgres/client/conninfo.h"

namespace outrider {

struct InitTarget {
  PipelineConfig pipeline;
  std::string conninfo;  ///< Resolved; empty: there is nothing to connect to.
  /// What tells its database from those of the other targets, as a conninfo without credentials.
  /// Empty if all have the same.
  std::string database = {};
};

/// The configuration, which may be incomplete, with the names of the flags in place of its own.
Result<LoadedConfig> load_for_init(LoadRequest request, const InitFlags& flags);

/// The pipeline that is meant, with the names of the flags in place of its own.
Result<PipelineConfig> choose_pipeline(LoadRequest request, const InitFlags& flags);

/// At least one.
Result<std::vector<InitTarget>> init_targets(const Config& config, const InitFlags& flags);

/// As key=value pairs, quoted where libpq needs it.
std::string conninfo_text(const ConninfoParameters& parameters);

}  // namespace outrider
