#include "postgres/checkpoints/checkpoint_contents.h"

#include <chrono>
#include <string>

#include "postgres/gaps/stored_gaps.h"

namespace outrider {

CheckpointContents CheckpointContents::of(const std::optional<StoredPosition>& stored) {
  CheckpointContents contents;
  if (!stored) return contents;
  contents.catalog = CatalogState::decode(stored->catalog);
  contents.gaps = StoredGaps::decode(contents.catalog.gaps).gaps;
  // The time at which the checkpoint was written would be too late for a relay that lagged.
  if (const std::optional<CatalogCheckpoint>& check = contents.catalog.checkpoint) {
    contents.delivered_until = WallTime(std::chrono::milliseconds(
        check->lsn <= stored->flushed ? check->time_ms : check->confirmed_ms));
  }
  const std::string& progress = stored->point.snapshot;
  if (const std::optional<RecoveryProgress> running = RecoveryProgress::decode(progress)) {
    contents.stage = Stage::recovery;
    contents.recovery = *running;
    contents.delivered_until = running->delivered_until;
  } else if (progress.empty()) {
    contents.stage = Stage::stream;
  } else {
    contents.stage = progress == kSnapshotPending ? Stage::snapshot_pending : Stage::snapshot;
  }
  return contents;
}

}  // namespace outrider
