#include "postgres/replication/slot_gaps.h"

#include "core/model/slot_loss.h"
#include "postgres/checkpoints/checkpoint_contents.h"

namespace outrider {

void SlotGaps::note(const Error& warning) {
  if (!pending_cause_) pending_cause_ = cause_of(warning);
  if (is_joined_) open_pending();
}

void SlotGaps::stream_joined(const std::optional<StoredPosition>& stored) {
  is_joined_ = true;
  has_checkpoint_ = stored.has_value();
  delivered_until_ = CheckpointContents::of(stored).delivered_until;
  open_pending();
  delivered_until_ = {};  // A later warning is about events before the checkpoint.
}

void SlotGaps::open_pending() {
  if (!pending_cause_) return;
  book_.open({.table = "",
              .from = delivered_until_,
              .until = started_at_,
              .found_at = started_at_,
              .cause = *pending_cause_,
              .rows_may_be_gone = has_messages_ || !has_checkpoint_});
  pending_cause_.reset();
}

}  // namespace outrider
