// RecoveryRule decides whether and when the rows of a lost slot are sent from the tables.
//
// The relay that last held the slot knows of acknowledgements that have no receipt yet. So other
// relays leave it the time to write those, and this class keeps the timers for that. One rule
// serves one tenure. Thread: loop. Pure. Rules: docs/internals/design/receipts.md.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "base/clock.h"
#include "base/result.h"
#include "core/model/change.h"
#include "core/ports/position.h"
#include "core/relay/slot_judge.h"

namespace outrider {

class RecoveryRule {
 public:
  /// A sink that answers but refuses may be stuck on one event, which only a stream can skip.
  static constexpr std::chrono::minutes kRefusingSinkPatience{10};

  RecoveryRule(const SlotPolicy& policy, bool exactly_once)
      : policy_(policy), exactly_once_(exactly_once) {}

  /// Fails with what the creation of the missing slot waits for. A slot that nobody reads could
  /// fill the disk, so meanwhile only a replacement, with its limits, makes one. `defers`: another
  /// relay may have held the lost slot.
  Result<> may_replace_slot(const Trouble& sink, bool has_in_flight, bool defers, MonoTime now);

  /// What is known at the first stream of the tenure, or of that before there is a new slot.
  struct Facts {
    SlotIdentity identity;
    StreamStart start;
    std::optional<StoredPosition> checkpoint;  ///< Clamped to the fork, and without its margin.
    Lsn fork;
    Lsn receipts_position;
    std::string obstacle;  ///< See TableRecovery.
    bool has_late_rows = false;
    bool replaces_lost = false;  ///< See judge_slot().
  };

  struct Decision {
    /// The rows before this position are recovered; invalid if there is no recovery.
    Lsn until = {};
    Lsn gap_from = {};
    /// The slot's gap: for a recovery the error to fall back on, and otherwise a warning.
    Trouble loss = {};
    /// Rows without a receipt may be in Kafka, and so must not be sent unasked.
    bool holds_rows = false;
  };

  /// Fails if the slot has a gap that is neither recovered nor tolerated.
  Result<Decision> decide(const Facts& facts, MonoTime now);

  /// Fails as decide() would for a new slot. The relay then stops without one, and only a
  /// replacement, with its limits, can still make it.
  Result<> foresee(const Facts& facts, MonoTime now);
  /// The reason for that, as a clause; empty if the rows of a lost slot would be recovered.
  std::string foreseen_obstacle(Facts facts) const;
  /// The checkpoint, or else one that stands for the position of the receipts.
  static std::optional<StoredPosition> known_position(const Facts& facts);

 private:
  std::string find_obstacle(const Facts& facts, bool has_loss) const;
  Result<> await_receipts(const std::string& obstacle, MonoTime now);
  Result<Decision> find_gap(const Facts& facts) const;
  bool is_accounted(const Facts& facts) const;

  const SlotPolicy policy_;
  const bool exactly_once_;
  std::optional<MonoTime> missing_since_;
  std::optional<MonoTime> sink_up_since_;
  std::optional<MonoTime> unaccounted_since_;
};

/// Whether every event up to this exactly-once checkpoint has its receipt, given their position.
bool receipts_account_for(const ResumePoint& committed, Lsn receipts_position);

}  // namespace outrider
