// Peers is the interface through which a relay learns of the other relays of its pipeline
// (docs/guides/failover.md). It is driven with the source, and its answers are as old
// as the source's last look at the slot. Thread: loop; nothing blocks.
#pragma once

#include <cstdint>

#include "core/ports/position.h"

namespace outrider {

/// What a relay tells the others about its own sink.
enum class Fitness : std::uint8_t {
  unsure,
  able,     ///< It could deliver if it had the slot.
  cut_off,  ///< Its sink is in trouble.
};

class Peers {
 public:
  virtual ~Peers() = default;

  /// True while this relay waits behind another relay, and not behind a foreign program or its own
  /// former WAL sender.
  virtual bool another_relay_holds() const = 0;

  /// Asks the server whether the present stream still has the slot, and for the stored pause.
  virtual void check_hold() = 0;
  /// True once the server has said so, in answer to the last check_hold().
  virtual bool hold_is_checked() const = 0;

  /// Whether an operator has paused all relays of the pipeline. From the turn in which this is
  /// true, the relay must take no new transaction.
  virtual bool is_paused() const = 0;

  virtual void set_fitness(Fitness fitness) = 0;
  /// Whether a standby is able. It is known only while this relay streams and is cut off.
  virtual bool standby_is_able() const = 0;

  /// False if the checkpoint is another pipeline's. The source then ends with that refusal.
  virtual bool admits(const StoredPosition& /*stored*/) { return true; }
};

}  // namespace outrider
