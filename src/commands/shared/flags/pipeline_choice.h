// Finds the pipeline that a command's flags name.
//
// `init` and `teardown` also work without a file, so their flags can stand in for its settings.
// Nothing here opens a connection. Errors are of kind `configuration`.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "config/load.h"

namespace outrider {

/// The flags that name a pipeline and its objects. An empty one leaves that to the configuration.
struct PipelineChoice {
  std::string pipeline;
  std::string slot;
  std::string publication;
  std::vector<std::string> tables = {};
  std::optional<bool> failover_slot = {};
};

/// Loads a configuration that may be incomplete, and overrides it by `choice`.
Result<LoadedConfig> load_incomplete_config(LoadRequest request, const PipelineChoice& choice);

/// Returns the pipeline of this name, or the only one if `name` is empty.
Result<const PipelineConfig*> pipeline_named(const Config& config, const std::string& name);

/// The same for an incomplete configuration, which may have no pipeline. The result has its native
/// columns.
Result<PipelineConfig> choose_pipeline(const Config& config, const std::string& name);

}  // namespace outrider
