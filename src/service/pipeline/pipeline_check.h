// Validation of a pipeline's configuration that needs no connection.
#pragma once

#include "config/config.h"
#include "sinks/driver/pipeline_check.h"

namespace outrider {

/// Validates a pipeline's patterns, table names, connection strings, brokers, client properties and
/// secrets without connecting. Empty values are left to the configuration loader to report.
PipelineCheck check_pipeline(const PipelineConfig& config);

}  // namespace outrider
