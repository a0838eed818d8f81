// Validation of a pipeline's configuration that needs no connection.
#pragma once

#include "outrider/config/config.h"
#include "outrider/driver/pipeline_check.h"

namespace outrider {

/// What can be checked of a pipeline without a connection: patterns, table names, connection
/// string, brokers, client properties, secrets. Empty values are left to the loading.
PipelineCheck check_pipeline(const PipelineConfig& config);

}  // namespace outrider
