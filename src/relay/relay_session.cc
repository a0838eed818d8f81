// The relay between the slot in its hands and the first row: what is stored is read and judged.
#include <algorithm>
#include <utility>

#include "outrider/base/check.h"
#include "outrider/relay/relay.h"

namespace outrider {

void Relay::handle_start(const StreamStart& start, Now now) {
  OUTRIDER_CHECK(!link_up_, "a stream starts once");
  link_up_ = true;
  slot_missed_before_ = false;
  start_ = start;
  start_pending_ = true;
  confirmer_.stream_started(start, source_.traits().replays, now.mono);
  // A slot that moved without us was held by another relay: what it stored is not read yet.
  const bool moved = ever_streamed_ && start.slot_confirmed_lsn > own_point().lsn;
  if ((start.after_standby || moved || source_.traits().begins_anew) &&
      (tracker_.in_flight(AckTracker::Place::sink) > 0 || retry_.has_letter())) {
    // Another relay may have relayed what is under way here, and sent the letters that were read.
    new_producer(now);
    if (retry_.has_letter()) {
      retry_.give_up({ErrorKind::transient, "another relay may have held the slot meanwhile",
                      "give the command again", ""},
                     now);
    }
  }
  const bool promoted = ever_streamed_ && source_.identity().timeline != joined_timeline_;
  if (session_stale_ || promoted || start.after_standby || moved || source_.traits().begins_anew ||
      !checkpoints_.is_open()) {
    open_session(now);
  }
  session_ = Session::opening;
  if (place_ != nullptr) {
    place_->open(source_.identity(), now);
    if (ever_streamed_ && (start.after_standby || moved)) {
      place_->read_again(now);
    }
  }
  advance_session(now);
}

void Relay::open_session(Now now) {
  session_stale_ = false;
  session_fresh_ = true;
  checkpoints_.open(source_.identity(), now);
}

void Relay::ask_for_creation(Now now) {
  if (session_ == Session::none) {
    session_ = Session::asking;
    open_session(now);
  }
  if (!checkpoints_.is_open()) {
    return;
  }
  auto stored = stored_in_this_history();
  auto verdict =
      stored ? judge_missing_slot(source_.identity(), slot_->wal_end(), *stored, options_.slot)
             : Result<SlotVerdict>(fail(std::move(stored).error()));
  if (!verdict) {
    // Another relay may have made the slot since this one looked, and what Kafka has is of that
    // one.
    if (!std::exchange(slot_missed_before_, true) && verdict.error().kind == ErrorKind::fatal) {
      lose_source(
          Error{ErrorKind::transient,
                "the slot was missing: it is looked for once more before that is judged", "", ""},
          now);
      return;
    }
    lose_source(std::move(verdict).error(), now);
    return;
  }
  // Known before there is a slot, so that a crash in between is not taken for a slot of somebody
  // else, whose older rows are not wanted.
  const ResumePoint before = written(ResumePoint{slot_->wal_end(), {}, 0, 0});
  if (!before.snapshot.empty() && checkpoints_.durable() < before.lsn) {
    checkpoints_.note_snapshot(before.snapshot, now);
    checkpoints_.save(before.lsn, SaveMode::lazy, now);
    return;
  }
  // If the link is lost before we hear that the slot was made, only what was just written tells.
  session_stale_ = session_stale_ || !before.snapshot.empty();
  tell(*verdict);
  slot_->allow_creation();
  if (auto driven = source_.drive(now); !driven) {  // Nothing else would wake it.
    lose_source(std::move(driven).error(), now);
  }
}

void Relay::advance_session(Now now) {
  if (session_ == Session::open && link_up_ && source_.state() == SourceState::streaming &&
      source_.identity().timeline != joined_timeline_) {
    // A standby was promoted under the stream: what is stored is signed with its new timeline.
    joined_timeline_ = source_.identity().timeline;
    open_session(now);
    session_fresh_ = false;
    session_ = Session::opening;
  }
  if (session_ != Session::opening || !checkpoints_.is_open() ||
      (place_ != nullptr && !place_->ready())) {
    return;
  }
  if (start_pending_) {
    if (auto joined = join_stream(now); !joined) {
      lose_source(std::move(joined).error(), now);
      return;
    }
  }  // Else only the producer is new, and nothing was under way with the old one.
  if (const auto stored = checkpoints_.loaded(); stored && retry_.awaits_sending(stored->point)) {
    retry_.delivered(*reader_, now);  // The producer was lost, and its commit had got through.
  }
  start_pending_ = false;
  session_ = Session::open;
  if (phase_ == Phase::starting) {
    enter(Phase::streaming);
  }
}

/// What was stored before a promotion holds up to where the histories part; beyond it the same
/// positions name other rows.
Result<std::optional<StoredPosition>> Relay::stored_in_this_history() {
  std::optional<StoredPosition> stored = checkpoints_.loaded();
  const SlotIdentity& identity = source_.identity();
  const auto fork_from = [&](std::uint32_t timeline) -> Result<Lsn> {
    const std::optional<Lsn> fork = slot_ != nullptr ? slot_->fork_of(timeline) : std::nullopt;
    if (!fork) {
      return fail(ErrorKind::fatal,
                  "the server is on timeline " + std::to_string(identity.timeline) +
                      " and its history does not say where timeline " + std::to_string(timeline) +
                      " ended",
                  "point source.dsn at a server that descends from the one relayed before, or run "
                  "\"outrider forget-position\" after a planned move",
                  "OLD_TIMELINE");
    }
    return *fork;
  };
  if (ever_streamed_ && identity.timeline != joined_timeline_) {
    OUTRIDER_TRY(const Lsn fork, fork_from(joined_timeline_));
    if (tracker_.received_lsn() > fork || !tracker_.idle()) {
      return fail(ErrorKind::fatal,
                  "the server was promoted: timeline " + std::to_string(joined_timeline_) +
                      " ended at " + fork.to_string() + ", this relay had read up to " +
                      tracker_.received_lsn().to_string() +
                      "; records beyond the end are phantoms, the new primary does not have their "
                      "rows",
                  "start the relay again: it goes on from the new primary's slot",
                  "SERVER_PROMOTED");
    }
  }
  const bool other_system = stored && stored->identity.system_id != identity.system_id;
  if (stored && !other_system && stored->identity.timeline < identity.timeline) {
    OUTRIDER_TRY(const Lsn fork, fork_from(stored->identity.timeline));
    stored->flushed = std::min(stored->flushed, fork);
    const HistoryMark mark = stored->point.history;
    if (stored->point.lsn > fork) {
      stored->point = ResumePoint{fork,
                                  Lsn{},
                                  0,
                                  stored->point.retried_letter,
                                  stored->point.snapshot,
                                  stored->point.retried_row};
    } else if (stored->point.partial_commit_lsn >= fork) {
      stored->point.partial_commit_lsn = Lsn{};
      stored->point.partial_rows = 0;
    }
    stored->point.history = mark.lsn < fork ? mark : HistoryMark{};
  }
  return stored;
}

Result<> Relay::join_stream(Now now) {
  const bool first = !ever_streamed_;
  OUTRIDER_TRY(std::optional<StoredPosition> stored, stored_in_this_history());
  const bool moved = !first && start_.slot_confirmed_lsn > own_point().lsn;
  if (first || moved) {
    OUTRIDER_TRY(const SlotVerdict verdict,
                 judge_slot(source_.identity(), start_, stored, options_.slot));
    if ((first && !start_.created) || !verdict.warnings.empty()) {  // Else told when missing.
      tell(verdict);
    }
  }
  // Whoever holds a slot signs a position before confirming one: without another's signature it was
  // no relay that moved the slot, and the tracker says so.
  const bool taken_over =
      moved && (start_.after_standby || (stored && stored->writer != checkpoints_.writer()));
  const StreamStart in_wal = start_;
  OUTRIDER_TRY(source_.join(stored, start_, tracker_.flushed_lsn()));
  if (source_.traits().replays && (first || taken_over || source_.traits().begins_anew)) {
    history_.reset(in_wal.slot_confirmed_lsn, now.wall + slot_->clock_ahead());
  }
  if (taken_over || source_.traits().begins_anew) {
    // What was in flight here, the other relay has relayed up to there, or it comes anew.
    tracker_.hand_over(start_.slot_confirmed_lsn);
    if (place_ != nullptr) {
      place_->forget_stores();
    }
  }
  OUTRIDER_TRY(tracker_.stream_started(start_.confirmed_flush_lsn));
  // Ahead of the server's WAL a stream would be silent for ever.
  if (start_.server_wal_end.is_valid() && tracker_.flushed_lsn() > start_.server_wal_end) {
    return fail(ErrorKind::fatal,
                "the server's WAL ends at " + start_.server_wal_end.to_string() +
                    ", before position " + tracker_.flushed_lsn().to_string() +
                    " that this relay has relayed already",
                "the server was restored from an older copy, or a standby that lagged was "
                "promoted: records of rows between the two positions are in Kafka and not in the "
                "database; restart the relay after looking into it",
                "SERVER_RESTORED");
  }
  if (session_fresh_ && stored && stored->exactly_once) {
    OUTRIDER_TRY(apply_stored(*stored));
  }
  history_.stream_started(in_wal);
  remove_retried(now);
  read_place(first, start_.after_standby || moved);
  session_fresh_ = false;
  observer_.on_stream_start(own_point().lsn, ever_streamed_);
  confirmer_.stream_joined(start_, first);
  ever_streamed_ = true;
  joined_timeline_ = source_.identity().timeline;
  backoff_.reset();
  // For whatever is written from here on, also at a stop before the first row: without it the rest
  // of a snapshot would count as published. And never beside a position before the slot was made.
  const Lsn own = note_position(now);
  if (!own_point().snapshot.empty() || (stored && !stored->point.snapshot.empty())) {
    checkpoints_.save(own, SaveMode::lazy, now);
  }
  settle(now);
  return {};
}

Result<> Relay::apply_stored(const StoredPosition& stored) {
  ResumePoint point = stored.point;
  if (!source_.traits().gives_older_rows) {  // Else the source has put a page of its own there.
    OUTRIDER_TRY(point, history_.adopt(stored, slot_ != nullptr ? slot_->clock_ahead()
                                                                : std::chrono::microseconds{}));
  }
  // A commit whose outcome was not known when its producer was lost.
  counters_.acknowledged += tracker_.apply_stored(point);
  producer_.marked = resumed_ = point;
  return {};
}

/// The dead letter that the stored position names was sent, if that position is of this history.
void Relay::remove_retried(Now now) {
  if (!resumed_.retried_row.commit_lsn.is_valid() || reader_ == nullptr ||
      !history_.vouches_for(resumed_.lsn)) {
    return;
  }
  RetryOutcome sent;
  sent.number = resumed_.retried_letter;
  sent.row = std::exchange(resumed_.retried_row, RowPlace{});
  sent.delivered = true;
  reader_->resolve(sent, now);
}

/// False: the stream is of another history, and is closed.
bool Relay::same_history(Result<> checked, Now now) {
  if (!checked) {
    lose_source(std::move(checked).error(), now);
    return false;
  }
  if (auto warning = history_.take_warning()) {
    observer_.on_slot_verdict(false, {std::move(*warning)});
  }
  remove_retried(now);
  return true;
}

/// Tells the sink what is stored beside the flushed position, which is returned.
Lsn Relay::note_position(Now now) {
  const ResumePoint own = own_point();
  checkpoints_.note_snapshot(own.snapshot, now);
  if (transactions_ != nullptr) {
    transactions_->note_history(history_.mark_of(own));
  }
  return own.lsn;
}

ResumePoint Relay::written(const ResumePoint& point) const {
  return slot_ != nullptr ? slot_->written(point) : point;
}

/// What the slot knows of our position.
ResumePoint Relay::own_point() const {
  return written(ResumePoint{tracker_.flushed_lsn(), {}, 0, 0});
}

void Relay::tell(const SlotVerdict& verdict) {
  if (options_.slot.witness) {
    observer_.on_slot_verdict(verdict.adopted, verdict.warnings);
  }
}

bool Relay::session_ready() const { return session_ == Session::open && checkpoints_.is_open(); }

/// Before the last status: exactly this position is written down, so that after a clean stop a slot
/// that was advanced shows. With no broker at hand the reservation ahead of it has to do.
bool Relay::position_settled(Now now) {
  const Lsn flushed = own_point().lsn;
  if (!confirmer_.confirms() || !shutdown_.drains()) {
    return true;
  }
  const bool open = session_ready();
  if (open && history_.verified() < tracker_.flushed_lsn()) {
    // Exactly once the next start repeats nothing, however far the check has come.
    const bool late = shutdown_.checkpoint_timed_out(now.mono);
    return shutdown_.error() || (transactions_ != nullptr && late);
  }
  if (open && (checkpoints_.durable() == Lsn::max() || checkpoints_.durable() == flushed)) {
    return true;
  }
  const bool late = shutdown_.checkpoint_timed_out(now.mono);
  if (open) {
    // An empty snapshot ends where the slot stands: no position has moved to tell of that.
    checkpoints_.save(note_position(now), SaveMode::exact, now);
  }
  const bool may_come = open && sink_.healthy() && !late;
  return confirmable() >= tracker_.flushed_lsn() && !may_come;
}

/// What the server may be told: flushed, and written down where it has to be.
Lsn Relay::confirmable() const {
  if (session_ != Session::open) {
    return confirmer_.confirmed();
  }
  const Lsn durable = std::min(tracker_.flushed_lsn(), checkpoints_.durable());
  return std::max(confirmer_.confirmed(), std::min(durable, history_.verified()));
}

/// An idle server says how far it has read only to a client that has received less, and a check of
/// the history may be waiting for just that.
StandbyStatus Relay::current_status() const {
  const bool unchecked = source_.traits().replays && (start_pending_ || history_.checking());
  return {unchecked ? confirmable() : tracker_.received_lsn(), confirmable()};
}

}  // namespace outrider
