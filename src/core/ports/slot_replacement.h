// SlotReplacement makes a new slot for a lost one, so that later events survive the relay's stop.
//
// It notes the loss first, in the receipts if the pipeline has them. Otherwise it has the caller
// store that note in the checkpoint. It retries by itself, and logs why it makes no slot. Thread:
// loop; nothing blocks. Rules: docs/reference/recovery.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/clock.h"
#include "core/ports/position.h"

namespace outrider {

class SlotReplacement {
 public:
  enum class State : std::uint8_t {
    idle,
    busy,
    needs_checkpoint,  ///< The caller must load the checkpoint, and call take_checkpoint().
    needs_write,       ///< The caller must store catalog(), and call catalog_stored().
  };

  virtual ~SlotReplacement() = default;

  /// `known` is the newest position that the relay knows of without asking anybody.
  virtual void begin(const std::optional<StoredPosition>& known) = 0;
  virtual void cancel() = 0;
  virtual void drive(Now now) = 0;
  virtual std::optional<MonoTime> deadline() const = 0;
  virtual State state() const = 0;

  virtual void take_checkpoint(const std::optional<StoredPosition>& stored) = 0;
  virtual std::string catalog() const = 0;
  virtual void catalog_stored() = 0;

  /// Where the new slot begins, whichever relay has made it; invalid if there is none.
  virtual Lsn new_slot() const = 0;
};

}  // namespace outrider
