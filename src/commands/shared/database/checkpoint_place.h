// Gives CLI commands access to a pipeline's checkpoint, the relay's copy of the slot's position,
// which is stored in a Kafka topic or in the checkpoint table.
//
// Each access connects and blocks, so the relay must not use this. Errors: `transient` if the store
// does not answer, else `configuration` or `fatal`, with a hint.
#pragma once

#include <chrono>
#include <memory>
#include <optional>

#include "base/result.h"
#include "config/config.h"
#include "sinks/driver/checkpoint_place.h"

namespace outrider {

/// Returns a handle to the pipeline's checkpoint store. Resolves secrets, but does not connect.
Result<std::unique_ptr<CheckpointPlace>> checkpoint_place_of(const PipelineConfig& config);

/// Reads the checkpoint. The Kafka transaction of a killed relay hides it until the broker aborts
/// that, so this waits for such a transaction for about `patience`, and says so.
Result<std::optional<StoredPosition>> await_checkpoint(CheckpointPlace& place,
                                                       const SlotIdentity& identity,
                                                       std::chrono::seconds patience);

/// Removes the slot's kind from its checkpoint, so that no relay makes the slot again unasked.
Result<> forbid_slot_replacement(const PipelineConfig& config, const SlotIdentity& identity);

/// Checks the checkpoint table as the relay does at start-up. Succeeds if the pipeline uses no such
/// table.
Result<> check_checkpoint_table_of(const PipelineConfig& config);

}  // namespace outrider
