// Doctor's check 69: judges the slot against its checkpoint, by the rules of a starting relay.
#include <algorithm>
#include <array>
#include <utility>

#include "commands/doctor/doctor_input.h"
#include "commands/shared/database/checkpoint_place.h"
#include "core/model/slot_loss.h"
#include "core/ports/table_recovery.h"
#include "core/relay/recovery_rule.h"
#include "core/relay/slot_judge.h"
#include "postgres/checkpoints/checkpoint_contents.h"
#include "postgres/checkpoints/checkpoint_sql.h"
#include "service/pipeline/pipeline.h"

namespace outrider {
namespace {

Result<std::optional<StoredPosition>> ask_checkpoint_table(const DoctorInput& in) {
  OUTRIDER_TRY(check_checkpoint_table_of(in.pipeline));
  OUTRIDER_TRY(const auto place, checkpoint_place_of(in.pipeline));
  return place->read(in.identity);
}

bool notes_lost_slot(const DoctorInput& in, const std::optional<StoredPosition>& stored) {
  return in.recovery.notes_lost_slot ||
         (stored && LostSlot::of(*stored).note != LostSlot::Note::none);
}

bool is_loss_recorded(const DoctorInput& in) {
  return notes_lost_slot(in, *in.checkpoint) ||
         CheckpointContents::of(*in.checkpoint).recovery.gap_from.is_valid();
}

/// A running relay cannot cause a fault here, because it never confirms past its checkpoint and
/// doctor read the slot first.
Result<SlotVerdict> judge_start(const DoctorInput& in, std::optional<StoredPosition> stored) {
  const SlotPolicy policy = slot_policy(in.pipeline);
  if (!in.server.slot) return judge_missing_slot(in.identity, in.wal_end, stored, policy);
  Lsn fork;
  if (stored && in.forks.contains(stored->identity.timeline)) {
    fork = in.forks.at(stored->identity.timeline);
    stored->flushed = std::min(stored->flushed, fork);
    stored->point.lsn = std::min(stored->point.lsn, fork);
  }
  StreamStart start;
  start.server_wal_end = in.wal_end;
  start.slot_confirmed_lsn = in.server.slot->confirmed_flush_lsn;
  if (in.trial.finding == SlotTrial::Finding::skips_commits) {
    // Only a stream tells where the skipping ends.
    start.skipped_from = std::exchange(start.slot_confirmed_lsn, in.wal_end);
  } else if (in.trial.finding == SlotTrial::Finding::cuts_transactions && fork.is_valid()) {
    start.cut_at = start.slot_confirmed_lsn;
  }
  return judge_slot(in.identity, start, stored, policy, fork, notes_lost_slot(in, stored));
}

/// What a starting relay will know, if it is one that recovers.
std::optional<RecoveryRule::Facts> recovery_facts(const DoctorInput& in) {
  const std::optional<RecoveryForecast>& forecast = in.recovery.forecast;
  if (!forecast) return std::nullopt;
  const auto fork_of = [&in](std::uint32_t timeline) {
    return in.forks.contains(timeline) ? in.forks.at(timeline) : Lsn::max();
  };
  RecoveryRule::Facts facts;
  facts.identity = in.identity;
  facts.checkpoint = *in.checkpoint;
  if (std::optional<StoredPosition>& stored = facts.checkpoint) {
    stored->flushed = std::min(stored->flushed, fork_of(stored->identity.timeline));
    stored->point.lsn = std::min(stored->point.lsn, fork_of(stored->identity.timeline));
  }
  facts.receipts_position =
      forecast->position_on(in.identity.system_id, in.wal_end, fork_of(forecast->timeline()));
  facts.obstacle = forecast->obstacle();
  return facts;
}

Outcome judge_lost_slot(const DoctorInput& in, const RecoveryRule::Facts& facts,
                        const Error& loss) {
  const RecoveryRule rule(slot_policy(in.pipeline),
                          in.pipeline.delivery.guarantee == Delivery::exactly_once);
  const std::string obstacle = rule.foreseen_obstacle(facts);
  if (!obstacle.empty()) return failed(unrecovered(loss, obstacle));
  // Somebody has noticed this loss, and has left before its rows were sent.
  const bool is_read = in.server.slot && in.server.slot->active;
  if (!is_read && is_loss_recorded(in)) return failed(loss);
  return warned(
      loss.message,
      std::string("the relay sends those rows by itself; if it has stopped, ") + kRepairAdvice);
}

std::optional<StoredPosition> known_position(const DoctorInput& in) {
  const std::optional<RecoveryRule::Facts> facts = recovery_facts(in);
  return facts ? RecoveryRule::known_position(*facts) : *in.checkpoint;
}

Outcome checkpoint_fits(const DoctorInput& in) {
  if (!in.checkpoint) return failed(in.checkpoint.error());
  if (!in.wal_end.is_valid()) return skipped("not checked: no replication connection (check 14)");
  const std::optional<StoredPosition> known = known_position(in);
  if (!in.server.slot && !known && !makes_slot(in.pipeline.source)) return skipped(kNoSlot);
  const Result<SlotVerdict> verdict = judge_start(in, known);
  if (!verdict && verdict.error().cause == ErrorCause::slot_lost) {
    const Error loss = with_checkpoint(in, verdict.error());
    const std::optional<RecoveryRule::Facts> facts = recovery_facts(in);
    return facts ? judge_lost_slot(in, *facts, loss) : failed(loss);
  }
  if (!verdict) return failed(verdict.error());
  if (!verdict->warnings.empty()) return as_warning(failed(verdict->warnings.back()));
  if (!in.pipeline.delivery.witness) return skipped("delivery.witness is false");
  return passed(verdict->adopted ? "no checkpoint was found: the first start adopts the slot"
                                 : "the checkpoint fits the slot");
}

constexpr std::array kCheckpointRows = {
    CheckRow{69, "Checkpoints", "checkpoint", checkpoint_fits, Needs::server},
};

}  // namespace

Error with_checkpoint(const DoctorInput& in, Error loss) {
  const std::optional<StoredPosition> stored = in.checkpoint.value_or(std::nullopt);
  if (!stored) return loss;
  return with_record(std::move(loss), {CheckpointContents::of(stored).delivered_until,
                                       LostSlot::of(*stored).kind.empty()});
}

bool tells_of_incident(const DoctorInput& in) {
  if (!in.has_server() || !in.checkpoint || !in.wal_end.is_valid()) return false;
  if (in.server.slot && in.server.slot->is_invalidated()) return true;
  if (!CheckpointContents::of(*in.checkpoint).gaps.empty()) return true;
  const Result<SlotVerdict> verdict = judge_start(in, known_position(in));
  return verdict ? verdict->has_gap() : verdict.error().cause == ErrorCause::slot_lost;
}

void read_checkpoint_table(DoctorInput& in) {
  if (uses_checkpoint_table(in.pipeline) && in.has_server()) {
    in.checkpoint = ask_checkpoint_table(in);
  }
}

std::span<const CheckRow> checkpoint_checks() { return kCheckpointRows; }

}  // namespace outrider
