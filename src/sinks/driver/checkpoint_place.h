// CheckpointPlace: lets a command read, amend or delete a pipeline's checkpoint.
//
// Each call connects and blocks, so the relay must not use it. Errors are `transient` if the store
// does not answer, and otherwise `configuration` or `fatal`.
#pragma once

#include <functional>
#include <optional>

#include "base/result.h"
#include "core/ports/position.h"

namespace outrider {

/// The code of a read that has waited in vain for a transaction which hides the checkpoint.
inline constexpr char kOpenTransactionCode[] = "OPEN_TRANSACTION";

class CheckpointPlace {
 public:
  virtual ~CheckpointPlace() = default;

  /// Reads the checkpoint that a starting relay would load.
  virtual Result<std::optional<StoredPosition>> read(const SlotIdentity& identity) = 0;
  /// Changes the checkpoint, and returns whether it has.
  using Amendment = std::function<bool(StoredPosition&)>;
  /// Amends the checkpoint, if there is one. If a relay writes another meanwhile, that is amended.
  virtual Result<> amend(const SlotIdentity& identity, const Amendment& amendment) = 0;
  /// Fails if a relay may still depend on the checkpoint.
  virtual Result<> check_unused(const SlotIdentity& identity) = 0;
  /// Deletes the checkpoint. Without `force`, it first calls check_unused().
  virtual Result<> forget(const SlotIdentity& identity, bool force) = 0;

  static constexpr int kAmendmentsMax = 5;
  static Error amendments_overtaken() {
    return transient("a relay keeps writing the checkpoint",
                     "stop every relay of this slot, then run the command again");
  }
};

}  // namespace outrider
