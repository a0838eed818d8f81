// Validation of a pipeline's configuration that needs no connection.
#pragma once

#include "outrider/config/config.h"
#include "outrider/driver/pipeline_check.h"

namespace outrider {

/// Checks patterns, table names, connection strings, brokers, client properties and secrets without
/// connecting. The configuration loader reports empty values.
PipelineCheck check_pipeline(const PipelineConfig& config);

}  // namespace outrider
