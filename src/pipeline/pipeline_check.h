// Validation of a pipeline's configuration that needs no connection.
#pragma once

#include <vector>

#include "outrider/base/result.h"
#include "outrider/config/config.h"

namespace outrider {

struct PipelineCheck {
  std::vector<Error> problems;
  std::vector<Error> missing_secrets;  ///< Variables and files that are not there.
};

/// What can be checked of a pipeline without a connection: patterns, table names, connection
/// string, brokers, client properties, secrets. Empty values are left to the loading.
PipelineCheck check_pipeline(const PipelineConfig& config);

}  // namespace outrider
