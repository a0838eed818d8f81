#include "service/pipeline/repair_starts.h"

#include <cstdint>
#include <limits>
#include <utility>

#include "base/exit_code.h"
#include "core/model/slot_loss.h"
#include "postgres/recovery/reconciler.h"

namespace outrider {
namespace {

/// A relay stops once for a lost slot, and once for a schema change that has hidden rows.
constexpr int kRepairStartsMax = 3;

}  // namespace

PipelineConfig RepairStarts::config() const {
  PipelineConfig config = usual_;
  config.cleanup.retention_ms = 0;
  if (!terms_.owes_snapshot) config.source.snapshot = SnapshotMode::never;
  if (!terms_.slot_loss.empty()) {
    config.source.create_slot = true;
    config.delivery.on_slot_lost = OnSlotLost::recreate;
    if (terms_.has_receipts) config.delivery.on_missed_rows = OnMissedRows::send;
  }
  return config;
}

void RepairStarts::begin(Pipeline& pipeline) const {
  if (RecoverySource* const recovery = pipeline.recovery()) recovery->vouch_for(terms_.vouched);
  if (Reconciler* const reconciler = pipeline.reconciler()) {
    reconciler->keep_receipts_until(std::numeric_limits<std::uint64_t>::max());
  }
}

// A recovery opens a gap itself unless it can prove that none is left. Under `report` the
// reconciliation has to judge the gap too. And a relay without a checkpoint that cannot recover may
// take the new slot for its first.
void RepairStarts::after_turn(Pipeline& pipeline, Now now) {
  if (terms_.slot_loss.empty() || pipeline.relay().stop_error()) return;
  GapBook* const book = pipeline.gaps();
  if (book == nullptr || !pipeline.relay().ever_streamed() ||
      std::exchange(has_recorded_gap_, true)) {
    return;
  }
  if (pipeline.sends_older_rows() ? slot_policy(usual_).recovers : terms_.has_checkpoint) return;
  const WallTime server_now = now.wall + pipeline.wal()->clock_ahead();
  book->open({.table = "",
              .from = terms_.delivered_until,
              .until = server_now,
              .found_at = server_now,
              .cause = terms_.slot_loss,
              .rows_may_be_gone = !usual_.outbox.messages.prefixes.empty()});
}

bool RepairStarts::goes_on_after(const Error& error) const {
  return starts_ < kRepairStartsMax && !terms_.owes_snapshot &&
         (error.restarts || error.events_may_be_missing || error.code == kFencedCode);
}

void RepairStarts::note_failure(const Error& error) {
  ++starts_;
  if (error.cause == ErrorCause::slot_lost) terms_.slot_loss = cause_of(error);
}

}  // namespace outrider
