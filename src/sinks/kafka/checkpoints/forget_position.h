// forget_position(): remove what the position topic says about one slot, for a planned move.
//
// After pg_upgrade, on another database or another Kafka cluster the stored position is right to
// disagree with the slot; this writes a tombstone for it, so that the next start adopts the slot as
// it is. Two servers with the same names share a key, so it first checks that no relay depends on
// the checkpoint. A command, not part of the relay: it blocks. Errors: configuration or transient,
// with a hint.
#pragma once

#include "outrider/base/result.h"
#include "outrider/ports/position.h"
#include "sinks/kafka/client/producer_config.h"

namespace outrider {

/// Fails if the checkpoint is still being written, or is of another server than `identity` and its
/// relay has not stopped. The system identifier is empty if it is not known.
Result<> check_position_unused(const ProducerSettings& settings, const SlotIdentity& identity);

/// Only database and slot of the identity count.
Result<> forget_position(const ProducerSettings& settings, const SlotIdentity& identity);

}  // namespace outrider
