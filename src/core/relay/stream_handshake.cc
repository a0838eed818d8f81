#include "core/relay/stream_handshake.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/check.h"
#include "core/checkpoint/recovery_progress.h"
#include "core/model/slot_loss.h"
#include "core/ports/peers.h"
#include "core/ports/table_recovery.h"

namespace outrider {

StreamHandshake::StreamHandshake(const RelayOptions& options, const RelayPorts& ports,
                                 AckTracker& tracker)
    : policy_(options.slot),
      ports_(ports),
      slot_(ports.source.handshake()),
      tables_(ports.table_recovery),
      tracker_(tracker),
      gap_(ports.checkpoints),
      receipts_(ports.receipts, tracker, history_),
      rule_(policy_, ports.sink.transactional() != nullptr),
      pacer_(options.checkpoint_pace) {}

void StreamHandshake::reconnect(Now now) {
  if (slot_ != nullptr) {
    // A failover may have lost the last receipts, which a replay from the slot's position restores.
    slot_->replay_from(receipts_.in_use() ? Lsn() : history_.replay_from());
  }
  ports_.source.open(ever_streamed_ ? std::optional(tracker_.flushed_lsn()) : std::nullopt, now);
}

void StreamHandshake::load_checkpoint(Now now) {
  is_preloaded_ = has_asked_for_hold_ = false;
  fresh_ = true;
  gap_.cancel();
  ports_.checkpoints.open(ports_.source.identity(), now);
}

Result<> StreamHandshake::create_slot(Now now) {
  OUTRIDER_CHECK(slot_ != nullptr, "only a source with a slot can miss it");
  if (tables_ != nullptr && tables_->obstacle().empty()) return replace_slot(now);
  CheckpointStore& checkpoints = ports_.checkpoints;
  if (state_ == State::none) {
    state_ = State::slot_missing;
    load_checkpoint(now);
  }
  if (!checkpoints.is_open()) {
    return {};
  }
  const auto stored = checkpoint_in_this_history();
  auto verdict = stored ? judge_creation(*stored) : Result<SlotVerdict>(fail(stored.error()));
  if (!verdict) {
    OUTRIDER_TRY(look_once_more(verdict.error()));
    if (verdict.error().code == "SLOT_MISSING") record_missing_slot(now);
    if (tables_ != nullptr && verdict.error().cause == ErrorCause::slot_lost) {
      return fail(unrecovered(std::move(verdict).error(), tables_->obstacle()));
    }
    if (stored && !*stored) verdict.error().hint.insert(0, slot_->other_slots_hint());
    return fail(std::move(verdict).error());
  }
  if (*stored && slot_->plan_slot_like(**stored)) {
    return fail(transient("connecting again, to make a slot of the same kind as the lost one"));
  }
  if (!checkpoint_before_slot(*stored, *verdict, now)) return {};
  report(*verdict);
  has_new_slot_ = true;
  slot_->allow_creation();
  // Let the source create the slot now, because no socket event or timer would wake it.
  return ports_.source.drive(now);
}

/// A checkpoint without a slot suggests that the slot was lost. But another relay may have created
/// both since we looked for the slot, so look once more before failing.
Result<> StreamHandshake::look_once_more(const Error& error) {
  if (std::exchange(slot_missed_before_, true) || error.kind != ErrorKind::fatal) return {};
  return fail(ErrorKind::transient,
              "the replication slot was not found; checking once more before treating it as lost");
}

/// Stores what a later start has to know about the slot that is made next, and returns true once
/// that is durable. Otherwise a crash in between would leave a slot that looks like a first one
/// from `init`: its snapshot would be skipped, and its gap forgotten.
bool StreamHandshake::checkpoint_before_slot(const std::optional<StoredPosition>& stored,
                                             const SlotVerdict& verdict, Now now) {
  CheckpointStore& checkpoints = ports_.checkpoints;
  const bool has_gap = replaced_server() || verdict.has_gap();
  const ResumePoint before = written(ResumePoint{slot_->wal_end(), {}, 0, 0});
  if (!before.snapshot.empty()) {
    if (checkpoints.durable() >= before.lsn) return true;
    checkpoints.note_snapshot(before.snapshot, now);
    checkpoints.note_catalog(slot_->catalog_before_snapshot(stored ? stored->catalog : "", has_gap),
                             now);
    checkpoints.save(before.lsn, SaveMode::lazy, now);
    return false;
  }
  if (checkpoints.loaded()) return record_missing_slot(now);
  // The next stream need not load the checkpoint again if nothing is written.
  is_preloaded_ = !has_gap;
  if (has_gap) checkpoints.save(before.lsn, SaveMode::exact, now);
  return !has_gap || checkpoints.settled_at(before.lsn);
}

/// An invalidated slot proves its gap even without a checkpoint.
Result<SlotVerdict> StreamHandshake::judge_creation(
    const std::optional<StoredPosition>& stored) const {
  const Trouble invalidation = slot_->invalidation();
  SlotPolicy policy = policy_;
  policy.create |= invalidation.has_value();
  auto verdict = judge_missing_slot(ports_.source.identity(), slot_->wal_end(), stored, policy);
  if (!verdict || !invalidation) return verdict;
  OUTRIDER_TRY(Error warning, tolerate_loss(*invalidation, policy.on_slot_lost));
  return SlotVerdict{false, {std::move(warning)}};
}

bool StreamHandshake::delays_new_slot() const {
  return new_slot_awaits_sink_ || (state_ == State::slot_missing && !ports_.checkpoints.is_open() &&
                                   ports_.source.state() == SourceState::asking);
}

/// The gap is judged when the new slot streams, by whichever relay holds it then.
Result<> StreamHandshake::replace_slot(Now now) {
  const bool exactly_once = ports_.sink.transactional() != nullptr;
  if (state_ == State::none) {
    // Without loading the checkpoint, a new process needs that time to notice an outage of Kafka.
    const bool defers = !ever_streamed_ && (has_stood_by_ || exactly_once);
    if (defers) ports_.sink.probe();
    const Trouble trouble = ports_.sink.trouble();
    const Result<> allowed = rule_.may_replace_slot(
        trouble, tracker_.in_flight(AckTracker::Place::sink) > 0, defers, now.mono);
    new_slot_awaits_sink_ = !allowed && trouble;
    OUTRIDER_TRY(allowed);
  }
  // An exactly-once checkpoint has no margin to close, and loading it aborts the records in flight.
  // It is needed only by a new tenure, to tell whether the relay will stop.
  const bool may_stop = policy_.on_slot_lost != OnSlotLost::recreate;
  std::optional<StoredPosition> stored;
  if (!exactly_once || (may_stop && !ever_streamed_)) {
    if (std::exchange(state_, State::slot_missing) == State::none) load_checkpoint(now);
    if (!ports_.checkpoints.is_open()) return {};
    OUTRIDER_TRY(stored, checkpoint_in_this_history());
    auto verdict = judge_missing_slot(ports_.source.identity(), slot_->wal_end(), stored, policy_);
    if (stored && !verdict && verdict.error().cause != ErrorCause::slot_lost) {
      OUTRIDER_TRY(look_once_more(verdict.error()));
      return fail(std::move(verdict).error());
    }
    if (!exactly_once && !record_missing_slot(now)) return {};
  }
  if (may_stop) {
    const std::optional<StoredPosition> known = stored ? stored : known_position();
    OUTRIDER_TRY(const auto forecast,
                 tables_->forecast(known ? slot_->delivered_until(*known) : WallTime(), now));
    if (!forecast) return {};
    StreamStart start;
    start.server_wal_end = slot_->wal_end();
    OUTRIDER_TRY(rule_.foresee({ports_.source.identity(), start, stored, Lsn(),
                                forecast->receipts_position, forecast->obstacle},
                               now.mono));
  }
  tables_->replace_slot();
  return ports_.source.drive(now);
}

/// Returns true once the checkpoint shows the gap. A standby server proves no gap, since the
/// primary may still have the slot.
bool StreamHandshake::record_missing_slot(Now now) {
  const bool is_lost = !slot_->on_standby_server() || slot_->invalidation();
  if (policy_.witness && is_lost && !gap_.pending() && !gap_.done()) {
    gap_.begin(ports_.source.identity(), now);
  }
  return !gap_.pending();
}

void StreamHandshake::record_gap(Now now) {
  SlotIdentity identity = ever_streamed_ ? joined_identity_ : ports_.source.identity();
  // A source that was closed while it asked for a slot no longer knows its server.
  if (const auto stored = ports_.checkpoints.loaded(); stored && identity.slot.empty()) {
    identity = stored->identity;
  }
  ports_.checkpoints.open(identity, now);
  gap_.begin(identity, now);
}

std::optional<StoredPosition> StreamHandshake::known_position() const {
  if (!ever_streamed_) return ports_.checkpoints.loaded();
  StoredPosition own{joined_identity_, flushed_point(), position(), false, ""};
  own.catalog = slot_->catalog();
  return own;
}

bool StreamHandshake::add_loss_record(Error& error) const {
  if (error.cause != ErrorCause::slot_lost || slot_ == nullptr) return false;
  // A stream has written newer checkpoints than the one that it loaded.
  const bool is_current = !ever_streamed_ || fresh_ || gap_.done();
  const std::optional<StoredPosition> stored = ports_.checkpoints.loaded();
  if (!is_current || !stored) return false;
  const bool had_start = !error.since.empty();
  error = with_record(std::move(error),
                      {slot_->delivered_until(*stored), slot_->may_be_torn_down(*stored)});
  return !had_start && !error.since.empty();
}

bool StreamHandshake::recovers_rows() const { return tables_ != nullptr && tables_->is_running(); }

/// Whether a later stream of the tenure may lack commits that this relay has yet to deliver.
bool StreamHandshake::stream_has_gap() const {
  const bool is_promoted = ports_.source.identity().timeline != joined_identity_.timeline;
  return start_.slot_confirmed_lsn > position() || (start_.cut_at.is_valid() && is_promoted);
}

bool StreamHandshake::is_outdated() const {
  if (tables_ == nullptr || joined_ || !ever_streamed_) return false;
  const bool has_gap = stream_has_gap();
  if (!recovers_rows()) return has_gap && receipts_.loaded_position().is_valid();
  return has_gap || tables_->is_broken() || !receipts_.loaded_position().is_valid();
}

// The checkpoint of a recovery carries its own receipts.
Result<std::uint64_t> StreamHandshake::settle_committed() {
  OUTRIDER_TRY(const auto stored, checkpoint_in_this_history());
  Joined joined;
  if (std::exchange(fresh_, false) && stored && stored->exactly_once &&
      stored->point.snapshot.empty() && !recovers_rows()) {
    OUTRIDER_TRY(apply(*stored, joined));
  }
  return joined.settled;
}

void StreamHandshake::link_lost() {
  is_preloaded_ = false;
  state_ = State::none;
  receipts_.link_lost();
  if (!gap_.pending()) {
    ports_.checkpoints.withdraw();
  }
}

bool StreamHandshake::is_superseded() const {
  const CheckpointStore& checkpoints = ports_.checkpoints;
  if (!ever_streamed_ || state_ == State::open || gap_.pending()) return false;
  if (ports_.peers != nullptr && ports_.peers->another_relay_holds()) return true;
  if (state_ != State::loading || !checkpoints.is_open()) return false;
  if (tenure_ > 0 && checkpoints.superseded_tenure() >= tenure_) return true;
  return !joined_ && start_.after_standby && !checkpoints.loaded();
}

void StreamHandshake::stream_started(const StreamStart& start, Now now) {
  OUTRIDER_CHECK(!link_up(), "a stream starts once");
  const SlotIdentity& identity = ports_.source.identity();
  slot_missed_before_ = new_slot_awaits_sink_ = false;
  start_ = start;
  slot_at_start_ = start.slot_confirmed_lsn;
  joined_ = false;
  if (!std::exchange(is_preloaded_, false) || !start.created || !ports_.checkpoints.is_open()) {
    load_checkpoint(now);
  }
  state_ = State::loading;
  receipts_.stream_started(identity, now);
  if (ports_.letter_writer != nullptr) {
    ports_.letter_writer->open(identity, now);
    if (!ever_streamed_) {
      ports_.letter_writer->read_again(now);
    }
  }
}

void StreamHandshake::sink_restarted(Now now) {
  if (state_ != State::none && !ports_.checkpoints.is_open()) {
    load_checkpoint(now);
    state_ = state_ == State::open ? State::loading : state_;
  }
}

bool StreamHandshake::poll_loaded(Now now) {
  const ChangeSource& source = ports_.source;
  if (state_ == State::open && source.state() == SourceState::streaming &&
      source.identity().timeline != joined_identity_.timeline) {
    // The server was promoted in mid-stream. Reopen the store so that checkpoints get the new
    // timeline.
    joined_identity_ = source.identity();
    load_checkpoint(now);
    fresh_ = false;
    state_ = State::loading;
  }
  return state_ == State::loading && ports_.checkpoints.is_open() && poll_holding() &&
         receipts_.poll_claimed(ports_.checkpoints, source.identity(), start_.stored_slot_lsn()) &&
         (ports_.letter_writer == nullptr || ports_.letter_writer->ready());
}

/// A relay that lost the slot while it loaded the checkpoint would judge its outdated view of the
/// slot by its successor's checkpoint, and sign with a higher number than the successor's.
bool StreamHandshake::poll_holding() {
  if (joined_ || ports_.peers == nullptr) return true;
  if (!std::exchange(has_asked_for_hold_, true)) {
    // Another pipeline must be refused before it claims the receipts.
    const std::optional<StoredPosition> stored = ports_.checkpoints.loaded();
    const bool is_ours = !stored ||
                         stored->identity.system_id != ports_.source.identity().system_id ||
                         ports_.peers->admits(*stored);
    if (is_ours) ports_.peers->check_hold();
  }
  return ports_.peers->hold_is_checked();
}

Result<Lsn> StreamHandshake::fork_of(std::uint32_t timeline) const {
  const std::optional<Lsn> fork = slot_ != nullptr ? slot_->fork_of(timeline) : std::nullopt;
  if (!fork) {
    return fail(ErrorKind::fatal,
                "the server is on timeline " + std::to_string(ports_.source.identity().timeline) +
                    " and its history does not say where timeline " + std::to_string(timeline) +
                    " ended",
                "point source.dsn at a server that descends from the one relayed before, or run "
                "\"outrider forget-position\" after a planned move",
                "OLD_TIMELINE");
  }
  return *fork;
}

/// Returns a warning if the checkpoint is from another server and the policy is to discard it.
std::optional<std::string> StreamHandshake::replaced_server() const {
  const std::optional<StoredPosition> stored = ports_.checkpoints.loaded();
  const SlotIdentity& identity = ports_.source.identity();
  if (policy_.on_slot_lost != OnSlotLost::recreate || !stored ||
      stored->identity.system_id == identity.system_id) {
    return std::nullopt;
  }
  return "the checkpoint of slot \"" + identity.slot +
         "\" is of another server (system identifier " + stored->identity.system_id +
         ", this one has " + identity.system_id + "): rows committed there after " +
         stored->flushed.to_string() + " may be missing in " + words_of(policy_.sink).name +
         "; continuing because delivery.on_slot_lost says recreate; if both servers are in use, "
         "give each pipeline its own source.name";
}

/// Returns the checkpoint as it applies to the server's timeline. A checkpoint from before a
/// promotion is clamped to the fork, because later LSNs refer to different rows.
Result<std::optional<StoredPosition>> StreamHandshake::checkpoint_in_this_history() const {
  std::optional<StoredPosition> stored = ports_.checkpoints.loaded();
  const SlotIdentity& identity = ports_.source.identity();
  if (ever_streamed_ && identity.timeline != joined_identity_.timeline) {
    OUTRIDER_TRY(const Lsn fork, fork_of(joined_identity_.timeline));
    // A promotion is fatal only if we had read past the timeline fork. In-flight rows from before
    // the fork are replayed unchanged by the new primary.
    // The history also has a transaction whose first event still waits for room in the tracker.
    if (const Lsn read = std::max(tracker_.furthest_lsn(), history_.events_end()); read > fork) {
      return fail(ErrorKind::fatal,
                  "the server was promoted: timeline " + std::to_string(joined_identity_.timeline) +
                      " ended at " + fork.to_string() + ", this relay had read up to " +
                      read.to_string() +
                      "; events after that point were published, but the new primary does not have "
                      "their rows (phantoms)",
                  "the next start continues from the new primary's slot", "SERVER_PROMOTED");
    }
  }
  if (replaced_server()) {
    stored.reset();
  }
  if (stored && ever_streamed_) {
    // Recheck the server's identity: relays of two servers may share a checkpoint key, and both may
    // have started before a checkpoint existed.
    OUTRIDER_TRY(check_same_cluster(identity, *stored, policy_.sink));
  }
  if (stored && stored->identity.system_id == identity.system_id &&
      stored->identity.timeline < identity.timeline) {
    OUTRIDER_TRY(const Lsn fork, fork_of(stored->identity.timeline));
    stored->flushed = std::min(stored->flushed, fork);
    ResumePoint& point = stored->point;
    const HistoryMark mark = point.history;
    if (point.lsn > fork) {
      point = ResumePoint{fork, Lsn{}, 0, 0, point.snapshot}.with_retried_of(point);
    } else if (point.partial_commit_lsn >= fork) {
      point.partial_commit_lsn = Lsn{};
      point.partial_rows = 0;
    }
    point.history = mark.lsn < fork ? mark : HistoryMark{};
  }
  return stored;
}

/// Begins a recovery if one is due, which makes the slot's gap no fault.
Result<SlotVerdict> StreamHandshake::judge_or_recover(const std::optional<StoredPosition>& stored,
                                                      Now now) {
  const SlotIdentity& identity = ports_.source.identity();
  const Lsn fork = stored ? fork_of(stored->identity.timeline).value_or(Lsn()) : Lsn();
  auto exact = without_margin(stored, receipts_.exact_position());
  // Without a checkpoint the slot would be adopted, although it replaces a lost one.
  if (!exact && receipts_.slot_was_lost()) {
    exact.emplace().identity = identity;
    exact->flushed = exact->point.lsn = receipts_.exact_position().value_or(Lsn());
  }
  // The server may skip commits that are known to be delivered, although the checkpoint is older.
  if (exact && start_.skipped_from.is_valid()) {
    exact->flushed = std::max(
        {exact->flushed, receipts_.loaded_position(), ever_streamed_ ? position() : Lsn()});
  }
  // A copy's new slot can be below the checkpoint of a busier original, but not below the receipts.
  if (stored && start_.stored_slot_lsn() > receipts_.exact_position().value_or(Lsn::max())) {
    OUTRIDER_TRY(check_same_hosts(identity, *stored));
  }
  const bool replaces_lost =
      receipts_.slot_was_lost() || (stored && slot_ != nullptr && slot_->notes_lost_slot(*stored));
  RecoveryRule::Decision decision;
  if (tables_ != nullptr && !ever_streamed_ && !has_new_slot_) {
    OUTRIDER_TRY(decision,
                 rule_.decide({identity, start_, exact, fork, receipts_.loaded_position(),
                               tables_->obstacle(), tables_->has_late_rows(), replaces_lost},
                              now.mono));
  }
  if (decision.holds_rows) ports_.receipts->hold_present_rows();
  if (tables_ == nullptr || !decision.until.is_valid()) {
    if (decision.loss) return SlotVerdict{false, {*decision.loss}};
    return judge_slot(identity, start_, exact, policy_, fork, replaces_lost);
  }
  RecoveryProgress progress = RecoveryProgress::of(stored).value_or(RecoveryProgress());
  if (!progress.gap_from.is_valid()) progress.gap_from = decision.gap_from;
  if (exact) progress.delivered_until = slot_->delivered_until(*exact);
  if (decision.loss) add_loss_record(*decision.loss);
  tables_->begin(std::move(progress), std::move(decision.loss));
  start_.slot_confirmed_lsn = decision.until;
  return SlotVerdict();
}

Result<> StreamHandshake::validate_slot(std::optional<StoredPosition>& stored, Now now) {
  Result<SlotVerdict> judged = judge_or_recover(stored, now);
  // A slot that was replaced while the broker was down has its gap only in the receipts so far.
  if (!judged && judged.error().cause == ErrorCause::slot_lost && receipts_.slot_was_lost()) {
    record_missing_slot(now);
  }
  OUTRIDER_TRY(SlotVerdict verdict, std::move(judged));
  if (auto warning = replaced_server()) {
    verdict = {false, {gap_warning(std::move(*warning))}};
  }
  // A pending snapshot makes any slot a first one, so only the note tells of its lost predecessor.
  if (verdict.adopted && stored && slot_ != nullptr && slot_->notes_lost_slot(*stored)) {
    verdict = {false,
               {gap_warning("slot \"" + stored->identity.slot +
                            "\" replaces a lost one; the snapshot sends the rows that are still in "
                            "the outbox, and other events from before it may be missing")}};
  }
  // `recreate` takes the snapshot that it would have taken if it had made the slot itself.
  if (policy_.takes_snapshot && stored && !ever_streamed_ && !has_new_slot_ &&
      (receipts_.slot_was_lost() || slot_->notes_lost_slot(*stored)) && verdict.has_gap()) {
    stored->point.snapshot = kSnapshotPending;
  }
  // Only the clamp to a promotion lowers the stored position.
  if (const auto loaded = ports_.checkpoints.loaded();
      stored && loaded->flushed > stored->flushed) {
    verdict.warnings.push_back(transient("timeline " + std::to_string(stored->identity.timeline) +
                                         " ended at " + stored->flushed.to_string() +
                                         ", and was relayed at least up to " +
                                         loaded->flushed.to_string() +
                                         ": events between these positions were published, but the "
                                         "new primary does not have their rows (phantoms)"));
  }
  // Report the slot's validation result. For a new slot create_slot() has done so already, so
  // only warnings are reported.
  if ((!ever_streamed_ && !start_.created) || !verdict.warnings.empty()) {
    report(verdict);
  }
  return {};
}

/// Returns the position before which a slot that has fallen behind need not be replayed. The
/// receipts share the server's history, so a restore takes their position back too. The checkpoint
/// has to agree or be of the same process, since a dump may have brought receipts from another copy
/// of the server. While a gap is open, the replay may hold the only copy of its events.
Lsn StreamHandshake::delivered_before(const std::optional<StoredPosition>& stored) const {
  const Lsn receipted = receipts_.position_of_same_selection();
  if (ports_.sink.transactional() != nullptr || !stored || stored->exactly_once ||
      !stored->point.snapshot.empty() || ports_.source.traits().gives_older_rows ||
      receipted > start_.server_wal_end) {
    return {};
  }
  if (slot_ == nullptr || slot_->has_open_gap(*stored)) return {};
  const bool agrees = receipted <= stored->point.lsn || receipts_.is_of_one_writer();
  return agrees ? receipted : stored->flushed;
}

// It needs a checkpoint of this process without an open gap. One that is beyond the stream's start
// has no snapshot either.
bool StreamHandshake::resumes_at_receipts() const {
  return receipts_.in_use() && ports_.checkpoints.durable() > slot_at_start_ &&
         !slot_->has_unstored_gaps() && !slot_->has_open_gap(known_position().value());
}

Result<StreamHandshake::Joined> StreamHandshake::join(Now now) {
  ChangeSource& source = ports_.source;
  OUTRIDER_TRY(std::optional<StoredPosition> stored, checkpoint_in_this_history());
  const bool first = !ever_streamed_;
  if (first || stream_has_gap()) {
    OUTRIDER_TRY(validate_slot(stored, now));
  }
  if (recovers_rows()) {
    slot_at_start_ = first ? start_.slot_confirmed_lsn : position();
    start_.confirmed_flush_lsn = start_.slot_confirmed_lsn = slot_at_start_;
  }
  const StreamStart in_wal = start_;
  OUTRIDER_TRY(source.join(stored, start_, tracker_.flushed_lsn()));
  if (first) {
    start_.confirmed_flush_lsn = std::max(start_.confirmed_flush_lsn, delivered_before(stored));
  }
  const bool forgets = source.traits().begins_anew;
  receipts_.stream_joined(first || forgets ? in_wal.slot_confirmed_lsn : Lsn());
  if (source.traits().replays && (first || forgets)) {
    history_.reset(in_wal.slot_confirmed_lsn, now.wall + clock_ahead(), recovers_rows());
  }
  const bool orphans_records = forgets && tracker_.in_flight(AckTracker::Place::sink) > 0;
  if (forgets) {
    // Forget in-flight records, which will be read again as new rows.
    tracker_.hand_over(start_.slot_confirmed_lsn);
    if (ports_.letter_writer != nullptr) {
      ports_.letter_writer->forget_stores();
    }
  }
  OUTRIDER_TRY(start_tracker());
  Joined joined{first, std::nullopt, 0, orphans_records};
  if (fresh_ && stored && stored->exactly_once) {
    OUTRIDER_TRY(apply(*stored, joined));
  }
  history_.stream_started(in_wal);
  remove_retried(now);
  ports_.observer.on_stream_start(position(), ever_streamed_);
  fresh_ = false;
  joined_ = ever_streamed_ = true;
  joined_at_ = now.mono;
  joined_identity_ = source.identity();
  if (first) tenure_ = ports_.checkpoints.tenure();
  begin_checkpoints(stored, now);
  return joined;
}

void StreamHandshake::begin_checkpoints(const std::optional<StoredPosition>& stored, Now now) {
  // Pass the table snapshot's progress to the checkpoint store before any row is read: after a
  // restart, a checkpoint without that progress would mean that the snapshot is complete. The
  // checkpoint's LSN must not predate the slot.
  const Lsn own = note_position(now);
  const bool reads_tables =
      !flushed_point().snapshot.empty() || (stored && !stored->point.snapshot.empty());
  if (reads_tables) ports_.checkpoints.save(own, SaveMode::lazy, now);
  const bool has_floor = stored && !reads_tables && ports_.sink.transactional() == nullptr;
  pacer_.stream_joined(has_floor ? std::min(stored->flushed, start_.server_wal_end) : Lsn());
}

void StreamHandshake::resume(Now now) {
  state_ = State::open;
  note_catalog(now);
  // Each stream signs the checkpoint even if nothing moves, so that its number is stored. A
  // transactional sink needs no signature, since its slot may never be past the checkpoint. The
  // very first checkpoint waits for the stream, to include the first check of the catalog.
  if (ports_.sink.transactional() == nullptr && ports_.checkpoints.loaded()) {
    save(SaveMode::lazy, now);
  }
}

Result<> StreamHandshake::start_tracker() {
  OUTRIDER_TRY(tracker_.stream_started(start_.confirmed_flush_lsn, words_of(policy_.sink).name));
  // Fail if our position is beyond the server's WAL: the stream would silently deliver nothing.
  if (start_.server_wal_end.is_valid() && tracker_.flushed_lsn() > start_.server_wal_end) {
    return fail(ErrorKind::fatal,
                "the server's WAL ends at " + start_.server_wal_end.to_string() +
                    ", before position " + tracker_.flushed_lsn().to_string() +
                    " that this relay has relayed already",
                std::string("the server was restored from an older copy, or a standby that lagged "
                            "was promoted: records of rows between the two positions are in ") +
                    words_of(policy_.sink).name +
                    " and not in the database; restart the relay after looking into it",
                "SERVER_RESTORED");
  }
  return {};
}

Result<> StreamHandshake::apply(const StoredPosition& stored, Joined& joined) {
  ResumePoint point = stored.point;
  // While the source reads a table, positions are synthetic and cannot be checked against the WAL.
  if (!ports_.source.traits().gives_older_rows) {
    OUTRIDER_TRY(point, history_.adopt(stored, clock_ahead()));
  }
  point.snapshot.clear();  // A recovery that has ended must not return with the next checkpoint.
  joined.settled = tracker_.apply_stored(point);
  joined.resumed = resumed_ = point;
  return {};
}

Result<> StreamHandshake::checked(Result<> result, Now now) {
  if (!result) {
    return result;
  }
  if (auto warning = history_.take_warning()) {
    const Error gap = gap_warning(std::move(*warning));
    ports_.observer.on_slot_verdict(false, {gap});
    if (slot_ != nullptr) slot_->note_gap(gap);
    note_catalog(now);
  }
  remove_retried(now);
  return {};
}

/// Removes a dead letter from the store if the checkpoint says that it was resent. This waits until
/// the checkpoint has been verified against the server's WAL.
void StreamHandshake::remove_retried(Now now) {
  if (!resumed_.retried_row.commit_lsn.is_valid() || ports_.letter_reader == nullptr ||
      !history_.vouches_for(resumed_.lsn)) {
    return;
  }
  ports_.letter_reader->resolve(retried_batch(resumed_), now);
  resumed_.retried_row = {};
}

void StreamHandshake::save(SaveMode mode, Now now) {
  OUTRIDER_CHECK(state_ == State::open && joined_, "a checkpoint follows the slot's validation");
  Lsn lsn = note_position(now);
  const bool is_lazy = mode == SaveMode::lazy && ports_.sink.transactional() == nullptr;
  if (is_lazy) lsn = std::min(lsn, std::max(receipts_.durable(), slot_at_start_));
  // A snapshot's progress has to go with its position.
  const bool is_paced = is_lazy && paces_checkpoints() && !ports_.source.traits().gives_older_rows;
  lsn = pacer_.choose({lsn, receipts_.flushed_events()}, !is_paced, now.mono);
  ports_.checkpoints.save(lsn, mode, now);
}

/// Receipts and transactions have a pace of their own, which the checkpoint follows.
bool StreamHandshake::paces_checkpoints() const {
  return !receipts_.in_use() && ports_.sink.transactional() == nullptr &&
         ports_.checkpoints.durable() != Lsn::max();
}

std::optional<MonoTime> StreamHandshake::save_deadline() const {
  if (!ready() || !paces_checkpoints()) return std::nullopt;
  return pacer_.due({position(), receipts_.flushed_events()});
}

void StreamHandshake::save_receipts(SaveMode mode) {
  if (!receipts_.in_use()) return;
  // The stored position is the evidence of a moved slot, so it stays until that gap is durable.
  const bool has_gap = (slot_ != nullptr && slot_->has_unstored_gaps()) ||
                       (tables_ != nullptr && tables_->owes_rows());
  const bool advances = state_ == State::open && !has_gap;
  const bool is_awaited =
      tables_ != nullptr && tracker_.idle() && (recovers_rows() || tables_->asks_for_tenure());
  receipts_.save(advances ? position() : Lsn(), is_awaited ? SaveMode::exact : mode);
  if (tables_ == nullptr || !ever_streamed_) return;
  // If the slot is lost, only this position shows that the receipts account for Kafka's checkpoint.
  if (!advances && !has_gap && ports_.sink.transactional() != nullptr) {
    receipts_.save_after_stream(position());
  }
  if (recovers_rows()) {
    tables_->note_progress(tracker_.flushed_lsn(), tracker_.idle() && !receipts_.has_unwritten());
  }
}

/// Sets the snapshot state and WAL fingerprint of the next checkpoint, and returns its position.
Lsn StreamHandshake::note_position(Now now) {
  const ResumePoint own = flushed_point();
  ports_.checkpoints.note_snapshot(own.snapshot, now);
  if (Transactional* transactions = ports_.sink.transactional()) {
    transactions->note_history(history_.mark_of(own));
  }
  return own.lsn;
}

void StreamHandshake::note_catalog(Now now) {
  if (slot_ == nullptr || !ready()) return;
  ports_.checkpoints.note_catalog(slot_->catalog(), now);
  // Without a first checkpoint, nothing would show that an idle slot was replaced after a crash.
  if (!pacer_.has_chosen() && !ports_.checkpoints.loaded() && !slot_->catalog().empty()) {
    save(SaveMode::lazy, now);
  }
  if (!slot_->has_unstored_gaps()) return;
  if (ports_.checkpoints.persist_catalog()) {
    slot_->gaps_stored();
  } else {
    save(SaveMode::lazy, now);
  }
}

ResumePoint StreamHandshake::written(const ResumePoint& point) const {
  return slot_ != nullptr ? slot_->written(point) : point;
}

std::chrono::microseconds StreamHandshake::clock_ahead() const {
  return slot_ != nullptr ? slot_->clock_ahead() : std::chrono::microseconds{};
}

void StreamHandshake::report(const SlotVerdict& verdict) {
  for (const Error& warning : verdict.warnings) {
    if (warning.events_may_be_missing && slot_ != nullptr) slot_->note_gap(warning);
  }
  if (policy_.witness) {
    ports_.observer.on_slot_verdict(verdict.adopted, verdict.warnings);
  }
}

Lsn StreamHandshake::confirmable(Lsn confirmed) const {
  if (state_ != State::open) {
    return confirmed;
  }
  const Lsn durable = std::min(tracker_.flushed_lsn(), ports_.checkpoints.durable());
  return std::max(confirmed, std::min({durable, history_.verified(), receipts_.durable()}));
}

/// Builds the standby status update. While replayed WAL is being checked for a server restore, the
/// flushed LSN is also reported as the received LSN. The check may need the server's WAL position,
/// which an idle server sends only to a client that appears to be behind.
StandbyStatus StreamHandshake::status(Lsn confirmed) const {
  const Lsn flushed = confirmable(confirmed);
  const bool unchecked = ports_.source.traits().replays && (!joined_ || history_.checking());
  return {unchecked ? flushed : tracker_.received_lsn(), flushed};
}

}  // namespace outrider
