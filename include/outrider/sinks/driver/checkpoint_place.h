// CheckpointPlace: lets a command read or delete a pipeline's checkpoint.
//
// Each call connects and blocks, so the relay must not use it. Errors are `transient` if the store
// does not answer, and otherwise `configuration` or `fatal`.
#pragma once

#include <optional>

#include "outrider/base/result.h"
#include "outrider/ports/position.h"

namespace outrider {

class CheckpointPlace {
 public:
  virtual ~CheckpointPlace() = default;

  /// Reads the checkpoint that a starting relay would load.
  virtual Result<std::optional<StoredPosition>> read(const SlotIdentity& identity) = 0;
  /// Stores a checkpoint that was read, and then amended. No relay may hold the slot.
  virtual Result<> rewrite(const StoredPosition& position) = 0;
  /// Deletes the checkpoint. Without `force`, fails if a relay may still depend on it.
  virtual Result<> forget(const SlotIdentity& identity, bool force) = 0;
};

}  // namespace outrider
