#include "core/relay/recovery_rule.h"

#include <algorithm>
#include <utility>

#include "core/checkpoint/recovery_progress.h"
#include "core/ports/table_recovery.h"

namespace outrider {
namespace {

constexpr char kUnaccounted[] = "the last events in Kafka have no receipt, and would be sent twice";

/// Starts the timer at its first call.
MonoTime::duration time_since(std::optional<MonoTime>& first, MonoTime now) {
  if (!first) first = now;
  return now - *first;
}

}  // namespace

bool receipts_account_for(const ResumePoint& committed, Lsn receipts_position) {
  if (committed.partial_rows > 0) return committed.partial_commit_lsn < receipts_position;
  if (committed.lsn <= receipts_position) return true;
  // No event lies between the mark and the checkpoint.
  const HistoryMark& last = committed.history;
  switch (last.kind) {
    case HistoryMark::Kind::none:
      return false;
    case HistoryMark::Kind::start:
      return true;
    case HistoryMark::Kind::before:
      return last.lsn <= receipts_position;
    case HistoryMark::Kind::commit:
    case HistoryMark::Kind::split_before:
      break;
  }
  return last.lsn < receipts_position;
}

Result<> RecoveryRule::may_replace_slot(const Trouble& sink, bool has_in_flight, bool defers,
                                        MonoTime now) {
  const bool is_patient = time_since(missing_since_, now) <
                          (has_in_flight ? kRefusingSinkPatience : policy_.reconnect_time);
  const auto wait = [](ErrorSide side, const char* when) {
    const Error error = transient(std::string("the slot is lost, and a new one is made ") + when,
                                  "wait: the missed rows are then sent from the table");
    return fail(caused_by(ErrorCause::slot_lost, on_side(side, error)));
  };
  if (sink && sink->side != ErrorSide::checkpoints && (is_outage(*sink) || is_patient)) {
    sink_up_since_.reset();
    return wait(ErrorSide::sink, "when the sink is back");
  }
  if (defers && time_since(sink_up_since_, now) < policy_.reconnect_time) {
    return wait(ErrorSide::database, "in a moment");
  }
  return {};
}

std::optional<StoredPosition> RecoveryRule::known_position(const Facts& facts) {
  std::optional<StoredPosition> known = facts.checkpoint;
  if (const Lsn position = facts.receipts_position; !known && position.is_valid()) {
    known.emplace().identity = facts.identity;
    known->flushed = known->point.lsn = position;
  }
  return known;
}

Result<RecoveryRule::Decision> RecoveryRule::find_gap(const Facts& facts) const {
  const std::optional<StoredPosition> known = known_position(facts);
  SlotPolicy strict = policy_;
  strict.on_slot_lost = OnSlotLost::stop;
  StreamStart start = facts.start;
  start.created = false;
  Result<SlotVerdict> verdict = judge_slot(facts.identity, start, known, strict, facts.fork,
                                           facts.replaces_lost || facts.start.created);
  if (verdict || !known) return Decision();
  if (verdict.error().cause != ErrorCause::slot_lost) return fail(std::move(verdict).error());
  return Decision{.gap_from = known->flushed, .loss = std::move(verdict).error()};
}

bool RecoveryRule::is_accounted(const Facts& facts) const {
  const std::optional<StoredPosition>& stored = facts.checkpoint;
  if (!exactly_once_ || !stored || !stored->exactly_once) return true;
  // The checkpoint of a recovery brings its last receipts along. A failover may have lost others.
  if (const std::optional<RecoveryProgress> progress = RecoveryProgress::of(stored)) {
    return stored->identity.timeline == facts.identity.timeline || progress->table.empty();
  }
  return receipts_account_for(stored->point, facts.receipts_position);
}

std::string RecoveryRule::find_obstacle(const Facts& facts, bool has_loss) const {
  if (!snapshot_of(facts.checkpoint).empty()) return "the snapshot is not finished";
  if (has_loss && !facts.obstacle.empty()) return facts.obstacle;
  if (has_loss && !policy_.insists && facts.checkpoint &&
      lacks_hosts(facts.identity, *facts.checkpoint)) {
    return "the checkpoint names no hosts, so this server may be a copy of the one that was read";
  }
  if (!facts.receipts_position.is_valid()) return "the receipts begin anew";
  return is_accounted(facts) ? "" : kUnaccounted;
}

Result<> RecoveryRule::await_receipts(const std::string& obstacle, MonoTime now) {
  if (obstacle != kUnaccounted ||
      time_since(unaccounted_since_, now) >= 2 * policy_.reconnect_time) {
    return {};
  }
  return fail(transient("the slot was lost, and the last events in Kafka have no receipt yet",
                        "wait for the relay that has sent them"));
}

std::string RecoveryRule::foreseen_obstacle(Facts facts) const {
  // A relay without receipts has gone beyond them, so the next stream would begin them anew.
  if (const std::optional<StoredPosition>& stored = facts.checkpoint;
      stored && std::min(stored->receipts_from, stored->flushed) > facts.receipts_position) {
    facts.obstacle = "the pipeline has no receipts from before the gap";
  }
  return find_obstacle(facts, true);
}

Result<> RecoveryRule::foresee(const Facts& facts, MonoTime now) {
  const std::optional<StoredPosition> known = known_position(facts);
  if (!known) return {};
  Result<SlotVerdict> verdict =
      judge_missing_slot(facts.identity, facts.start.server_wal_end, known, policy_);
  if (verdict) return {};
  if (verdict.error().cause != ErrorCause::slot_lost) return fail(std::move(verdict).error());
  const std::string obstacle = foreseen_obstacle(facts);
  if (obstacle.empty()) return {};
  OUTRIDER_TRY(await_receipts(obstacle, now));
  return fail(unrecovered(std::move(verdict).error(), obstacle));
}

Result<RecoveryRule::Decision> RecoveryRule::decide(const Facts& facts, MonoTime now) {
  OUTRIDER_TRY(Decision decision, find_gap(facts));
  const Lsn slot = facts.start.slot_confirmed_lsn;
  const std::optional<StoredPosition>& stored = facts.checkpoint;
  const bool resumes = RecoveryProgress::of(stored).has_value();
  const bool has_passed_receipts = resumes || slot > facts.receipts_position;
  if (!decision.loss && !has_passed_receipts && !facts.has_late_rows) return decision;

  const std::string obstacle = find_obstacle(facts, decision.loss.has_value());
  decision.holds_rows =
      facts.receipts_position.is_valid() && has_passed_receipts && !is_accounted(facts);
  if (decision.loss) OUTRIDER_TRY(await_receipts(obstacle, now));
  if (obstacle.empty()) {
    // A restart of the server can take the slot back behind what was delivered.
    const Lsn committed = stored && (resumes || stored->exactly_once) ? stored->point.lsn : Lsn();
    const Lsn until = std::max({slot, facts.receipts_position, resumes ? committed : Lsn()});
    if (until >= committed) decision.until = until;
  } else if (decision.loss) {
    OUTRIDER_TRY(decision.loss,
                 tolerate_loss(unrecovered(*decision.loss, obstacle), policy_.on_slot_lost));
  }
  return decision;
}

}  // namespace outrider
