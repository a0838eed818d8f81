// A pipeline's checkpoint as the commands reach it: in Kafka's position topic, or in the table.
//
// Each call connects and blocks, so it is not for the relay. Errors: `transient` where the place
// does not answer, else `configuration` or `fatal`, with a hint.
#pragma once

#include <memory>
#include <optional>

#include "outrider/base/result.h"
#include "outrider/config/config.h"
#include "outrider/ports/position.h"

namespace outrider {

class CheckpointPlace {
 public:
  /// Resolves the secrets, and connects to nothing yet.
  static Result<std::unique_ptr<CheckpointPlace>> of(const PipelineConfig& config);
  virtual ~CheckpointPlace() = default;

  /// As a start would load it.
  virtual Result<std::optional<StoredPosition>> read(const SlotIdentity& identity) = 0;
  /// Unless `force`, fails where a relay may still depend on it.
  virtual Result<> forget(const SlotIdentity& identity, bool force) = 0;
};

/// What a start would find wrong with the checkpoint table; nothing where the pipeline has none.
Result<> check_checkpoint_table_of(const PipelineConfig& config);

}  // namespace outrider
