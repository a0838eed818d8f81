// RecoveryProgress is what a checkpoint holds while rows are recovered from the tables.
//
// Its text stands in ResumePoint::snapshot, and is cheap to make because each row needs one. Which
// rows are still to be sent is not stored here: they are those without a receipt. Pure. Rules:
// docs/internals/design/receipts.md.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/lsn.h"
#include "core/ports/position.h"

namespace outrider {

struct RecoveryProgress {
  /// Where the slot's gap begins. Invalid if the slot has none, and only passed single rows.
  Lsn gap_from;
  /// All that was committed before this time has been delivered; the epoch if it is unknown.
  WallTime delivered_until{};
  /// Exactly once: the receipts of the last committed rows, which the database may still lack, as
  /// "second:hash," for each.
  std::string receipts = {};
  std::string table = {};  ///< Of those rows, as quote_table_name() gives it.

  std::string encode() const;
  static std::optional<RecoveryProgress> decode(std::string_view text);
  static std::optional<RecoveryProgress> of(const std::optional<StoredPosition>& stored) {
    return stored ? decode(stored->point.snapshot) : std::nullopt;
  }

  bool operator==(const RecoveryProgress&) const = default;
};

/// The progress of the checkpoint's unfinished snapshot; empty if it has none.
inline std::string snapshot_of(const std::optional<StoredPosition>& stored) {
  return stored && !RecoveryProgress::of(stored) ? stored->point.snapshot : std::string();
}

}  // namespace outrider
