// Derives the Kafka client's settings from a pipeline's configuration.
//
// Secrets are read on every call, and nothing connects. Errors are `configuration`.
#pragma once

#include "config/config.h"
#include "sinks/driver/pipeline_check.h"
#include "sinks/kafka/client/producer_config.h"

namespace outrider {

Result<ProducerSettings> producer_settings(const PipelineConfig& config);

/// Validates the Kafka settings and adds every problem to `check`. Secrets need not be available.
void check_kafka_settings(const PipelineConfig& config, PipelineCheck& check);

}  // namespace outrider
