// A pipeline's checkpoint as the commands reach it: in Kafka's position topic, or in the table.
//
// Each call connects and blocks, so it is not for the relay. Errors: `transient` where the place
// does not answer, else `configuration` or `fatal`, with a hint.
#pragma once

#include <memory>

#include "outrider/base/result.h"
#include "outrider/config/config.h"
#include "outrider/driver/checkpoint_place.h"

namespace outrider {

/// Resolves the secrets, but does not connect yet.
Result<std::unique_ptr<CheckpointPlace>> checkpoint_place_of(const PipelineConfig& config);

/// What a start would find wrong with the checkpoint table; nothing where the pipeline has none.
Result<> check_checkpoint_table_of(const PipelineConfig& config);

}  // namespace outrider
