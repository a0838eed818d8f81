// `outrider forget-position`: the next start adopts the slot as it is.
#pragma once

#include <string>

#include "base/result.h"
#include "config/load.h"

namespace outrider {

class SqlSession;

struct ForgetFlags {
  std::string pipeline;  ///< Needed if the configuration has several.
  std::string database;  ///< Empty: the one that source.dsn names.
  bool force = false;    ///< Do not ask whether the position is in use.
  bool accept_loss = false;
};

/// The only one, if `name` is empty.
Result<const PipelineConfig*> pipeline_named(const Config& config, const std::string& name);

/// Empty if the role may not read it.
std::string system_identifier_of(SqlSession& session);

/// Prints what was done.
Result<> forget_command(const LoadRequest& request, const ForgetFlags& flags);

}  // namespace outrider
