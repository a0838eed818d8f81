// CheckpointContents is what the texts in a stored checkpoint say, decoded once.
//
// The stores pass those texts on unread. Whoever judges a checkpoint takes this struct, and needs
// to know no layout. Pure. The layouts: docs/internals/stored-formats.md.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "core/checkpoint/recovery_progress.h"
#include "core/ports/position.h"
#include "postgres/catalog/catalog_state.h"
#include "postgres/gaps/gap_book.h"

namespace outrider {

struct CheckpointContents {
  enum class Stage : std::uint8_t {
    absent,            ///< There is no checkpoint.
    snapshot_pending,  ///< The slot is about to be made, and nothing is published yet.
    snapshot,
    recovery,
    stream,
  };

  Stage stage = Stage::absent;
  RecoveryProgress recovery;  ///< Empty in every other stage.
  CatalogState catalog;
  std::vector<Gap> gaps;
  /// All that was committed before this time has been delivered; the epoch if it is unknown.
  WallTime delivered_until{};

  static CheckpointContents of(const std::optional<StoredPosition>& stored);

  bool has_had_slot() const { return stage > Stage::snapshot_pending; }
  bool owes_snapshot() const {
    return stage == Stage::snapshot_pending || stage == Stage::snapshot;
  }
};

}  // namespace outrider
