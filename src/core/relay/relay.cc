#include "core/relay/relay.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/check.h"
#include "base/exit_code.h"
#include "core/ports/table_recovery.h"
#include "core/relay/recent_events.h"

namespace outrider {
namespace {

using Side = StopRule::Side;
using Action = StopRule::Action;

/// An idle stream may need no checkpoint; the sink then counts as working after so long.
constexpr std::chrono::seconds kIdleProof{5};
/// So long a report may wait for a turn that comes anyway.
constexpr std::chrono::milliseconds kReportPatience{2};
constexpr std::chrono::milliseconds kFitnessInterval{100};
/// A record that is not acknowledged so long after the slot's loss is sent again by the recovery.
constexpr std::chrono::seconds kWindUpPatience{10};
/// A promoted server may lack the slot, and then misses every event until the relay is back.
constexpr std::chrono::milliseconds kPromotionPollInterval{500};

bool may_follow(Phase from, Phase to) {
  switch (from) {
    case Phase::starting:
      return to == Phase::streaming || to == Phase::backing_off || to == Phase::draining ||
             to == Phase::stopped;
    case Phase::streaming:
      return to == Phase::paused || to == Phase::backing_off || to == Phase::draining ||
             to == Phase::stopped;
    case Phase::paused:
      return to == Phase::streaming || to == Phase::backing_off || to == Phase::draining ||
             to == Phase::stopped;
    case Phase::backing_off:
      return to == Phase::starting || to == Phase::draining || to == Phase::stopped;
    case Phase::draining:
      return to == Phase::finishing || to == Phase::stopped;
    case Phase::finishing:
      return to == Phase::stopped || to == Phase::draining;  // The latter to record a gap.
    case Phase::stopped:
      return false;
  }
  return false;
}

}  // namespace

const char* to_string(Phase phase) {
  switch (phase) {
    case Phase::starting:
      return "starting";
    case Phase::streaming:
      return "streaming";
    case Phase::paused:
      return "paused";
    case Phase::backing_off:
      return "backing_off";
    case Phase::draining:
      return "draining";
    case Phase::finishing:
      return "finishing";
    case Phase::stopped:
      return "stopped";
  }
  return "unknown";
}

Relay::Relay(const RelayOptions& options, const RelayPorts& ports)
    : options_(options),
      ports_(ports),
      source_(ports.source),
      sink_(ports.sink),
      checkpoints_(ports.checkpoints),
      observer_(ports.observer),
      place_(ports.letter_writer),
      reader_(ports.letter_reader),
      receipt_store_(ports.receipts),
      transactional_(ports.sink.transactional() != nullptr),
      window_(options.in_flight_records_max, options.in_flight_bytes_max),
      gate_(window_.records_max(), window_.bytes_max()),
      tenure_(std::make_unique<Tenure>(options, ports, counters_, traffic_)),
      shutdown_(options.shutdown_timeout),
      freeze_(options.frozen_after),
      rule_(options),
      backoff_(options.reconnect_first, options.reconnect_max, options.random_seed),
      source_relapses_(options),
      sink_relapses_(options) {}

void Relay::turn(Now now) {
  if (phase_ == Phase::stopped) {
    return;
  }
  if (!opened_) {
    opened_ = true;
    source_.open(std::nullopt, now);
  }
  notice_freeze(now);
  drive_sink(now);
  serve_receipts(now);
  serve_reports(now);
  serve_place(now);
  if (auto answered = tenure_->publisher.letters().answer_refusals(now); !answered) {
    stop_with(on_side(ErrorSide::dead_letters, std::move(answered).error()), now);
  }
  tenure_->handshake.gap().drive(now);
  drive_source(now);
  serve_peers(now);
  advance_session(now);
  note_what_works(now);
  serve_retry(now);
  pull_changes(now);
  relieve_other_keys(now);
  tenure_->handshake.save_receipts(SaveMode::lazy);
  serve_recovery(now);
  serve_replacement(now);
  advance_stop(now);
  send_status_if_due(now);
  update_reading();
  update_waking(now);
  freeze_.expect_turn(deadline(now), now.mono);
}

void Relay::request_stop(Now now) {
  if (!shutdown_.requested() && phase_ != Phase::stopped) {
    shutdown_.request(now.mono);
    advance_stop(now);
  }
}

bool Relay::start_retry(const RetryRequest& request) {
  if (reader_ == nullptr || !tenure_->publisher.retry().start(request)) {
    return false;
  }
  sink_.forget_faults();
  return true;
}

void Relay::retry_parked_keys() {
  tenure_->publisher.lanes().make_all_due();
  sink_.forget_faults();
}

bool Relay::takes_missed_rows() const {
  return (phase_ == Phase::streaming || phase_ == Phase::paused) && !stopping() &&
         tenure_->handshake.ready() && !source_.traits().gives_older_rows &&
         tenure_->publisher.letters().knows_lanes();
}

std::uint64_t Relay::pending_records() const {
  const bool row_waits = pending_.held && pending_.is_row();
  // While lost rows come again the one that waits is one of them.
  const std::uint64_t waiting = row_waits && tenure_->tracker.lost_records() == 0 ? 1 : 0;
  return tenure_->tracker.in_flight_records() + tenure_->tracker.lost_records() + waiting;
}

Trouble Relay::trouble() const {
  if (paused_by_operator()) {
    return transient("paused by an operator (run outrider resume to continue)");
  }
  if (const Trouble letters = place_ != nullptr ? place_->trouble() : Trouble();
      letters && tenure_->handshake.link_up()) {
    return on_side(ErrorSide::dead_letters, *letters);
  }
  // The rows of a standby are relayed by the process that holds the slot.
  return source_.state() == SourceState::waiting ? Trouble() : tenure_->publisher.trouble();
}

std::optional<StuckEvent> Relay::lone_wait() const {
  // A poll's whole batch waits for its last row.
  if (phase_ != Phase::streaming || !source_.traits().replays || source_.awaits_acknowledgement()) {
    return std::nullopt;
  }
  std::optional<StuckEvent> stuck = stuck_event();
  if (!stuck || !stuck->is_alone) return std::nullopt;
  const AckTracker& tracker = tenure_->tracker;
  const bool is_front = tracker.under_way(stuck->sequence, AckTracker::Place::sink) &&
                        tracker.front()->row == tracker.place_of(stuck->sequence);
  return is_front ? stuck : std::nullopt;
}

void Relay::enter(Phase phase) {
  if (phase == phase_) {
    return;
  }
  OUTRIDER_CHECK(may_follow(phase_, phase), "phases follow the edges of the state picture");
  Phase from = std::exchange(phase_, phase);
  if (phase == Phase::paused) {
    ++counters_.pauses;
  }
  observer_.on_phase(from, phase);
}

void Relay::stop_with(Error error, Now now) {
  tenure_->handshake.add_loss_record(error);
  if (!shutdown_.error()) {
    observer_.on_stop_reason(error);
  }
  shutdown_.fail(std::move(error), now.mono);
  pending_.held = false;
}

// ---- the parts of a turn ---------------------------------------------------------------------

void Relay::drive_sink(Now now) {
  auto driven = sink_.drive(now);
  if (driven) {
    return;
  }
  give_up_gap_record();
  driven.error() = on_side(ErrorSide::sink, std::move(driven.error()));
  if (rule_.decide(driven.error(), Side::sink) != Action::retry) {
    shutdown_.skip_drain();
    stop_with(std::move(driven).error(), now);
  } else if (!sink_error_ || now.mono >= retry_at_) {
    back_off_from_sink(std::move(driven).error(), now);
  }
}

void Relay::serve_reports(Now now) {
  SinkReport report;
  for (std::uint32_t served = 0; served < kTurnReportsMax && sink_.next_report(report); ++served) {
    if (const auto* delivered = std::get_if<Delivered>(&report)) {
      tenure_->publisher.delivered(*delivered, now);
      continue;
    }
    if (const auto* accepted = std::get_if<Accepted>(&report)) {
      tenure_->publisher.accepted(*accepted);
      continue;
    }
    if (auto* turned_down = std::get_if<TurnedDown>(&report)) {
      tenure_->publisher.letters().turned_down(std::move(*turned_down));
      continue;
    }
    settle(now);  // What is acknowledged counts, whatever becomes of the rest.
    if (auto* refused = std::get_if<Refused>(&report)) {
      take_refused(std::move(*refused), now);
    } else {
      lose_sink(std::move(std::get<SinkLost>(report).error), now);
    }
    if (phase_ == Phase::backing_off || shutdown_.error()) {
      return;
    }
  }
  settle(now);
}

/// SinkLost comes next; until then neighbours of the same batch are reported.
void Relay::take_refused(Refused refused, Now now) {
  if (refused.error.kind == ErrorKind::transient || refused.error.kind == ErrorKind::fatal) {
    lose_sink(std::move(refused.error), now);
  } else if (auto taken = tenure_->publisher.refused(std::move(refused), now); !taken) {
    stop_with(on_side(ErrorSide::sink, std::move(taken).error()), now);
  }
}

void Relay::serve_place(Now now) {
  if (place_ == nullptr || phase_ == Phase::stopped) {
    return;
  }
  // After an error the slot may be gone, and a letter in memory its event's only copy.
  const bool rescues = shutdown_.error() && shutdown_.drains();
  place_->set_storing((tenure_->handshake.ready() && checkpoints_.is_signed()) || rescues);
  // After an error the store backs off by itself.
  if (auto driven = place_->drive(now);
      !driven && rule_.decide(driven.error(), Side::dead_letters) != Action::retry) {
    stop_with(on_side(ErrorSide::dead_letters, std::move(driven).error()), now);
    if (tenure_->tracker.in_flight(AckTracker::Place::dead_letters) > 0) {
      shutdown_.skip_drain();
    }
  }
  tenure_->publisher.letters().poll_store(now);
  settle(now);
}

void Relay::serve_retry(Now now) {
  if (tenure_->publisher.retry().serve(stopping(), pending_.held, now)) {
    // Rows of the open transaction that became letters have no mark yet; this may be one's.
    tenure_->handler.mark_rows(now);
    tenure_->publisher.retry().mark(now);
  }
}

void Relay::serve_receipts(Now now) {
  if (receipt_store_ == nullptr || phase_ == Phase::stopped) return;
  if (auto driven = receipt_store_->drive(now); !driven) {
    lose_source(std::move(driven).error(), now);
  }
}

void Relay::settle(Now now) {
  MonoTime since{};
  std::uint64_t transactions = 0;
  while (auto finished = tenure_->tracker.pop_finished()) {
    since = transactions++ == 0 ? finished->since : since;
    observer_.on_transaction_acked(finished->commit_time, finished->records, now);
    tenure_->events_end = tenure_->tracker.flushed_lsn();
    tenure_->publisher.forget_flushed();
    tenure_->handshake.receipts().count_flushed(finished->records);
  }
  if (since != MonoTime{}) {
    observer_.on_group_acked(since, transactions, now);
  }
  tenure_->handshake.forget_flushed();
  const bool has_moved = tenure_->tracker.flushed_lsn() > tenure_->confirmer.confirmed();
  if (tenure_->handshake.ready() && (has_moved || tenure_->handshake.save_deadline())) {
    tenure_->handshake.save(SaveMode::lazy, now);
  }
}

bool Relay::wants_source() const {
  return phase_ == Phase::backing_off ||
         (phase_ == Phase::draining && shutdown_.drains() && !shutdown_.error());
}

void Relay::drive_source(Now now) {
  if (phase_ == Phase::stopped) {
    return;
  }
  if (source_.state() == SourceState::closed && wants_source() && now.mono >= retry_at_) {
    if (phase_ == Phase::backing_off) {
      enter(Phase::starting);
    }
    tenure_->handshake.reconnect(now);
  }
  if (source_.state() == SourceState::closed) {
    return;
  }
  Result<> driven = source_.drive(now);
  if (driven && source_.state() == SourceState::asking) {
    if (!replacement_.pending()) driven = tenure_->handshake.create_slot(now);
  } else if (driven) {
    if (source_.state() == SourceState::waiting) tenure_->handshake.stood_by();
    tenure_->handshake.note_catalog(now);
  }
  if (!driven) {
    lose_source(std::move(driven).error(), now);
  }
}

void Relay::handle_start(const StreamStart& start, Now now) {
  tenure_->confirmer.stream_started(start, source_.traits().replays, now.mono);
  // Each stream loads the checkpoint, for which a transactional sink needs a new producer.
  const bool has_session =
      transactional_ && tenure_->handshake.ever_streamed() && checkpoints_.is_open();
  if (has_session || (source_.traits().begins_anew && !tenure_->publisher.isolator().quiet())) {
    tenure_->publisher.restart_sink(now);
  }
  tenure_->handshake.stream_started(start, now);
  advance_session(now);
}

void Relay::advance_session(Now now) {
  if (tenure_->handshake.is_superseded() && phase_ != Phase::stopped) {
    return end_tenure(TenureEnd::superseded, now);
  }
  if (!tenure_->handshake.poll_loaded(now)) {
    return;
  }
  if (tenure_->handshake.is_outdated()) {
    return wind_up(now);
  }
  // If it has joined, only the producer is new, and the old one had nothing.
  if (!tenure_->handshake.joined()) {
    auto joined = tenure_->handshake.join(now);
    if (!joined) {
      lose_source(std::move(joined).error(), now);
      return;
    }
    tenure_->publisher.stream_joined(*joined, now);
    tenure_->confirmer.stream_joined(tenure_->handshake.start(), joined->first);
    backoff_.reset();
    if (joined->orphans_records) {
      // Only the checkpoint showed that a snapshot begins anew, too late for handle_start().
      tenure_->publisher.restart_sink(now);
      rewind(now);
      return;
    }
    settle(now);
  }
  if (reader_ != nullptr) {
    tenure_->publisher.retry().session_opened(checkpoints_.loaded(), now);
  }
  tenure_->handshake.resume(now);
  if (phase_ == Phase::starting) {
    enter(Phase::streaming);
  }
}

bool Relay::may_pull() const {
  if (shutdown_.error() && phase_ != Phase::finishing) {
    return false;  // Nothing behind a refused row may pass it.
  }
  switch (phase_) {
    case Phase::starting:
      return !tenure_->handshake.link_up();  // Up to StreamStart; then the session is opened first.
    case Phase::streaming:
    case Phase::paused:
      return tenure_->handshake.ready() && has_room() && !paused_by_operator() &&
             !tenure_->publisher.retry().rows_wait() && !rests_for_recovery();
    case Phase::draining:
      // To the end of the transaction, or of what has to be checked, and no further.
      return shutdown_.drains() && has_room() &&
             (!tenure_->handshake.link_up() ||
              (tenure_->handshake.ready() &&
               (tenure_->tracker.unfinished() || tenure_->handshake.unverified())));
    case Phase::finishing:
      return true;
    case Phase::backing_off:
    case Phase::stopped:
      return false;
  }
  return false;
}

void Relay::pull_changes(Now now) {
  update_window(now);
  if (pending_.held && may_pull() && now.mono >= tenure_->publisher.held_until()) {
    handle_pending(now);
  }
  update_gate();
  update_reading();
  for (std::uint32_t pulled = 0; pulled < kTurnChangesMax && !pending_.held && may_pull();
       ++pulled) {
    if (!pull_one(now)) {
      break;
    }
    update_gate();
  }
  if (!pending_.held) {
    source_.release_change();
    tenure_->handler.release_row();
  }
  if (!pending_.held && !stopping()) {
    tenure_->publisher.review_holdup();
  }
  const bool blocked = pending_.held || !has_room() || paused_by_operator();
  if (phase_ == Phase::streaming && blocked) {
    enter(Phase::paused);
  } else if (phase_ == Phase::paused && !blocked) {
    enter(Phase::streaming);
  }
}

bool Relay::pull_one(Now now) {
  if (source_.state() == SourceState::closed) {
    return false;
  }
  auto pulled = source_.next(pending_.change, now);
  if (!pulled) {
    if (pulled.error().kind == ErrorKind::poison && tenure_->tracker.in_transaction()) {
      pending_.undecodable = {std::move(pulled).error(), std::string(source_.refused_bytes())};
      handle_pending(now);
      return true;
    }
    if (source_.state() == SourceState::streaming) {
      stop_with(on_side(ErrorSide::database, std::move(pulled).error()), now);
    } else {
      lose_source(std::move(pulled).error(), now);
    }
    return false;
  }
  if (!*pulled) {
    return false;
  }
  pending_.undecodable.reset();
  handle_pending(now);
  return true;
}

void Relay::handle_pending(Now now) {
  pending_.held = false;
  if (!pending_.undecodable) {
    if (const auto* keepalive = std::get_if<Keepalive>(&pending_.change)) {
      return handle_keepalive(*keepalive, now);
    }
    if (const auto* start = std::get_if<StreamStart>(&pending_.change)) {
      return handle_start(*start, now);
    }
    if (const auto* end = std::get_if<StreamEnd>(&pending_.change)) {
      return end->rewinds ? reconnect_as_planned(now) : handle_end(now);
    }
  }
  auto handled = tenure_->handler.handle(pending_, now);
  if (!handled && handled.error().of_stream) {
    lose_source(std::move(handled).error(), now);
  } else if (!handled && handled.error().kind == ErrorKind::transient) {
    back_off_from_sink(std::move(handled).error(), now);  // It did not take the row.
  } else if (!handled) {
    stop_with(std::move(handled).error(), now);
  } else if (*handled == TransactionHandler::Handled::committed) {
    settle(now);
  } else {
    pending_.held = *handled == TransactionHandler::Handled::held;
  }
}

void Relay::handle_keepalive(const Keepalive& keepalive, Now now) {
  if (!tenure_->tracker.in_transaction()) {
    if (auto checked = tenure_->handshake.check_passed(keepalive.wal_end, now); !checked) {
      lose_source(std::move(checked).error(), now);
      return;
    }
  }
  if (keepalive.replaces_transaction) {
    ++counters_.empty_transactions;
  }
  tenure_->tracker.server_sent_all_before(keepalive.wal_end);
  if (keepalive.reply_requested) {
    tenure_->confirmer.request_reply();
  }
}

void Relay::handle_end(Now now) {
  if (phase_ != Phase::finishing) {
    lose_source(Error{ErrorKind::transient, "the server ended the stream", "", ""}, now);
    return;
  }
  shutdown_.set_confirmed_all(shutdown_.drains() && tenure_->tracker.in_flight_records() == 0 &&
                              !tenure_->tracker.unfinished());
  source_.close();
  enter(Phase::stopped);
}

/// A recovery or a snapshot has given its rows, and new events wait until those are settled.
bool Relay::stream_awaits_older_rows() const {
  return source_.awaits_acknowledgement() && source_.traits().replays &&
         source_.traits().gives_older_rows;
}

void Relay::relieve_other_keys(Now now) {
  if (stopping()) return;
  DeadLetterer& letters = tenure_->publisher.letters();
  if (gate_.is_crowded()) letters.relieve_window(!gate_.open(), now);
  if (tenure_->handshake.ready() && stream_awaits_older_rows()) letters.relieve_stop(now);
}

/// What is acknowledged behind an older record takes a few bytes, and comes twice after a crash: so
/// kSpan times the limit bounds it. While lost rows come again the span is theirs already. What a
/// Kafka transaction has accepted is committed before long.
void Relay::update_gate() {
  const std::uint64_t letters = tenure_->tracker.in_flight(AckTracker::Place::dead_letters);
  std::uint64_t records =
      std::max(tenure_->tracker.in_flight_records(), tenure_->tracker.span() / kSpan);
  if (transactional_) {
    // No position passes a letter that is not durable, so nothing is committed meanwhile.
    records = letters > 0 ? tenure_->tracker.in_flight_records()
                          : tenure_->publisher.isolator().unaccepted();
  } else if (tenure_->tracker.lost_records() > 0) {
    records = tenure_->tracker.in_flight_records();
  }
  gate_.update(records, tenure_->tracker.in_flight_bytes());
}

void Relay::update_window(Now now) {
  const bool was_open = gate_.open();
  update_gate();
  const SinkPath path = sink_.path();
  // A Kafka transaction's records go all at once, and a gate that closes costs it a second round.
  if ((!was_open && gate_.open()) ||
      (transactional_ && window_.was_nearly_full(tenure_->tracker.in_flight_bytes()))) {
    window_.reopened(counters_.bytes + counters_.events * kRecordOverheadBytes, path, now.mono);
  }
  window_.fit(path);
  window_.observe(tenure_->tracker.in_flight_bytes(), now.mono);
  gate_.set_limits(window_.records_max(), window_.bytes_max());
  update_gate();
}

void Relay::advance_stop(Now now) {
  if (!stopping() || phase_ == Phase::stopped) {
    return;
  }
  if (phase_ != Phase::draining && phase_ != Phase::finishing) {
    enter(Phase::draining);
  }
  if (shutdown_.requested() && shutdown_.timed_out(now.mono)) replacement_.cancel();
  const bool awaits_note = tenure_->handshake.gap().pending() && !shutdown_.timed_out(now.mono);
  if (awaits_note || replacement_.pending()) {
    return;
  }
  // The checkpoint of an invalidated slot is loaded only to record the gap.
  if (Error* const error = shutdown_.amend_error();
      error != nullptr && tenure_->handshake.add_loss_record(*error)) {
    observer_.on_slot_verdict(false, {transient(error->headline())});
  }
  if (shutdown_.timed_out(now.mono)) {
    source_.close();
    enter(Phase::stopped);
    return;
  }
  if (phase_ == Phase::draining) {
    finish_or_stop(now);
  }
}

void Relay::serve_replacement(Now now) {
  if (phase_ == Phase::stopped) return replacement_.cancel();
  if (Error* const error = shutdown_.amend_error()) {
    const AckTracker& tracker = tenure_->tracker;
    const bool may_commit = transactional_ && tracker.in_flight(AckTracker::Place::sink) > 0 &&
                            shutdown_.drains() && !shutdown_.timed_out(now.mono) &&
                            !(tracker.unfinished() && shutdown_.commits_timed_out(now.mono));
    replacement_.drive_stop(tenure_->handshake, *error, !may_commit, now);
  } else if (replacement_.drive_start(tenure_->handshake, now)) {
    rewind(now);
  }
}

/// Waiting does not mend a sink or store that has failed for good.
void Relay::give_up_gap_record() {
  if (stopping() && tenure_->handshake.gap().pending()) {
    tenure_->handshake.gap().cancel();
    replacement_.checkpoint_failed();
  }
}

/// A missing or forbidden topic holds the whole stream until a person mends it.
bool Relay::row_waits_in_vain(Now now) const {
  const MonoTime attempt = tenure_->publisher.held_until();
  if (!pending_.held || attempt <= now.mono) return false;
  const Trouble why = tenure_->publisher.trouble();
  const bool lacks_topic = why && why->kind == ErrorKind::configuration;
  return shutdown_.timed_out(attempt) || (lacks_topic && shutdown_.is_late_for_topic(attempt));
}

/// The same for a sink that keeps such a topic's records, once nothing else is left to send.
bool Relay::records_wait_in_vain(Now now) const {
  const std::uint64_t waiting = sink_.waiting_beside({});
  const bool reads_on = tenure_->tracker.unfinished() && has_room() && !pending_.held;
  if (waiting == 0 || waiting != tenure_->publisher.isolator().unaccepted() || reads_on) {
    return false;
  }
  const Trouble why = sink_.trouble();
  return why && why->kind == ErrorKind::configuration && shutdown_.is_late_for_topic(now.mono);
}

/// True if the stop can expect no further acknowledgement. The rest is left to the next relay.
bool Relay::waits_in_vain(Now now) {
  const AckTracker& tracker = tenure_->tracker;
  if (shutdown_.error() || tracker.in_flight(AckTracker::Place::dead_letters) > 0) return false;
  if (tracker.in_flight_records() == 0 && row_waits_in_vain(now)) {
    return tenure_->publisher.isolator().quiet();
  }
  const Refusals* const sink = sink_.refusals();
  if (sink == nullptr) return records_wait_in_vain(now);
  // The next relay repeats all that is settled, from the first row of the front's transaction.
  const std::optional<AckTracker::Front> front = tracker.front();
  const bool is_free = front && front->row.index == 0 && !tracker.unfinished() &&
                       tracker.span() == tracker.in_flight_records();
  return sink->waits_in_vain(shutdown_.deadline().value_or(now.mono), is_free, now);
}

/// Of a transaction in which the relay stops readers may see nothing, if they see transactions at
/// all. What was whole before it is committed in time, or comes again.
bool Relay::abandon_part(Now now) {
  const bool part = transactional_ && (shutdown_.error() || row_waits_in_vain(now)) &&
                    tenure_->tracker.unfinished() && tenure_->tracker.in_flight_records() > 0;
  if (!part || !shutdown_.commits_timed_out(now.mono)) {
    return false;
  }
  sink_.restart(now);
  source_.close();
  enter(Phase::stopped);
  return true;
}

/// Once the slot is lost, no replay can make up for a receipt, and its row would seem missing.
bool Relay::awaits_receipts(Now now) {
  tenure_->handshake.save_receipts(SaveMode::exact);
  return tenure_->handshake.receipts().has_unwritten() && !shutdown_.receipts_timed_out(now.mono);
}

void Relay::finish_or_stop(Now now) {
  if (!shutdown_.error() && shutdown_.drains() && tenure_->handshake.ready()) {
    tenure_->publisher.letters().relieve_stop(now);
  }
  if (awaits_receipts(now) || abandon_part(now)) {
    return;
  }
  const bool in_vain = waits_in_vain(now);
  const bool unread = tenure_->tracker.unfinished() && !shutdown_.error() && shutdown_.drains();
  const bool drained =
      in_vain || (!unread && (!shutdown_.drains() || tenure_->tracker.in_flight_records() == 0));
  if (!tenure_->handshake.link_up()) {
    // Worth waiting for only if there are events the server was never told of. Whether it kept
    // what it was told last is unknown without a link: not "confirmed".
    const Lsn owed = std::min(tenure_->events_end, tenure_->tracker.flushed_lsn());
    const bool told = owed <= tenure_->confirmer.confirmed() || !tenure_->confirmer.confirms();
    const bool nothing_in_flight = tenure_->tracker.in_flight_records() == 0;
    const bool nothing_open = in_vain || (nothing_in_flight && !tenure_->tracker.unfinished());
    if (source_.state() == SourceState::waiting) {
      // Another relay holds the slot and relays whatever is not confirmed.
      shutdown_.set_confirmed_all(nothing_in_flight);
      source_.close();
      enter(Phase::stopped);
      return;
    }
    if (!shutdown_.drains() || !tenure_->handshake.ever_streamed() ||
        (shutdown_.error() && nothing_in_flight) || (told && nothing_open)) {
      shutdown_.set_confirmed_all(!tenure_->handshake.ever_streamed() ||
                                  !tenure_->confirmer.confirms());
      source_.close();
      enter(Phase::stopped);
    }
    return;
  }
  // A letter that is sent and stays in the table would be sent again.
  const bool awaits_sink = !in_vain && !tenure_->publisher.isolator().quiet();
  const bool letter_open = shutdown_.drains() && !shutdown_.error() && reader_ != nullptr &&
                           !reader_->trouble() && (awaits_sink || reader_->unresolved() > 0);
  if (!drained || letter_open) {
    return;
  }
  if (!position_settled(now)) {
    return;
  }
  if (tenure_->confirmer.confirms() && !send_status(now)) {
    return;
  }
  // A row that still waits for the sink belongs to a transaction of which nothing was sent: it
  // comes again after the next start.
  pending_.held = false;
  source_.finish();
  enter(Phase::finishing);
}

/// Before the last status: exactly this position is written down, so that after a clean stop a slot
/// that was advanced shows. With no broker at hand it is enough that no event will come again.
bool Relay::position_settled(Now now) {
  const Lsn flushed = tenure_->handshake.position();
  if (!tenure_->confirmer.confirms() || !shutdown_.drains()) {
    return true;
  }
  const bool open = tenure_->handshake.ready();
  if (open && tenure_->handshake.unverified()) {
    // Exactly once the next start repeats nothing, however far the check has come.
    const bool late = shutdown_.checkpoint_timed_out(now.mono);
    return shutdown_.error() || (transactional_ && late);
  }
  if (open && tenure_->handshake.receipts().durable() < flushed &&
      !tenure_->handshake.recovers_rows()) {
    return false;
  }
  if (open && tenure_->handshake.is_saved()) {
    return true;
  }
  const bool late = shutdown_.checkpoint_timed_out(now.mono);
  if (open) {
    // An empty snapshot ends where the slot stands: no position has moved to tell of that.
    tenure_->handshake.save(SaveMode::exact, now);
  }
  const bool may_come = open && sink_.healthy() && !late;
  const bool repeats_nothing =
      open && !transactional_ && !source_.traits().gives_older_rows &&
      (confirmable() >= tenure_->events_end || tenure_->handshake.resumes_at_receipts());
  return (repeats_nothing || confirmable() >= tenure_->tracker.flushed_lsn()) && !may_come;
}

void Relay::send_status_if_due(Now now) {
  const bool open = phase_ == Phase::streaming || phase_ == Phase::paused ||
                    phase_ == Phase::draining || phase_ == Phase::starting;
  if (open && source_.state() == SourceState::streaming && tenure_->handshake.link_up() &&
      tenure_->confirmer.due(confirmable(), now.mono)) {
    send_status(now);
  }
}

/// False: the link is lost.
bool Relay::send_status(Now now) {
  const StandbyStatus status =
      tenure_->confirmer.to_send(tenure_->handshake.status(tenure_->confirmer.confirmed()));
  if (auto sent = source_.send_status(status, now); !sent) {
    lose_source(std::move(sent).error(), now);
    return false;
  }
  ++counters_.statuses;
  tenure_->confirmer.sent(status, now.mono);
  return true;
}

void Relay::update_reading() {
  if (source_.state() != SourceState::closed) {
    source_.set_reading(may_pull() && !pending_.held);
  }
}

/// A dense stream is read by the clock, and a turn for each ack between two reads would double the
/// wake-ups (docs/internals/design/sources.md). Where rows wait for an ack, it wakes at once.
void Relay::update_waking(Now now) {
  const std::optional<MonoTime> read =
      phase_ == Phase::streaming ? source_.deadline() : std::nullopt;
  sink_.set_reading(phase_ == Phase::streaming);
  sink_.set_next_tick(phase_ == Phase::streaming ? source_.next_tick() : std::nullopt);
  sink_.expect_more(phase_ == Phase::streaming && !source_.awaits_acknowledgement() &&
                    !tenure_->publisher.retry().rows_wait());
  sink_.set_stream_waiting(stream_awaits_older_rows());
  sink_.set_waking(!read || *read > now.mono + kReportPatience);
}

std::optional<MonoTime> Relay::deadline(Now now) const {
  if (phase_ == Phase::stopped) {
    return std::nullopt;
  }
  if (!opened_) {
    return now.mono;
  }
  if (source_.state() != SourceState::closed && may_pull() && !pending_.held &&
      source_.has_buffered()) {
    return now.mono;
  }
  std::optional<MonoTime> due = earliest(sink_.deadline(), replacement_.deadline());
  due = earliest(due, tenure_->handshake.save_deadline());
  if (!replacement_.pending() || !shutdown_.timed_out(now.mono)) {
    due = earliest(due, shutdown_.deadline());
  }
  if (stopping() && !shutdown_.is_late_for_topic(now.mono) && sink_.waiting_beside({}) > 0) {
    due = earliest(due, shutdown_.topic_deadline());
  }
  if (receipt_store_ != nullptr) {
    due = earliest(due, receipt_store_->deadline());
  }
  if (place_ != nullptr) {
    due = earliest(due, place_->deadline());
    due = earliest(due, stopping() ? std::nullopt : tenure_->publisher.retry().deadline(now));
  }
  if (pending_.held && tenure_->publisher.held_until() > now.mono) {
    due = earliest(due, tenure_->publisher.held_until());
  }
  if (source_.state() == SourceState::closed) {
    if (wants_source()) {
      due = earliest(due, retry_at_);
    }
  } else {
    due = earliest(due, source_.deadline());
  }
  if (source_.state() == SourceState::streaming && tenure_->handshake.link_up()) {
    due = earliest(due, tenure_->confirmer.deadline(confirmable()));
  }
  return due;
}

// ---- losing the link, the producer, or time ----------------------------------------------------

/// A process that stood still may have lost the slot to another relay without hearing of it:
/// nothing of the old time goes out, and the slot is looked at again.
void Relay::notice_freeze(Now now) {
  const auto late = freeze_.frozen_for(now.mono);
  if (!late || !tenure_->handshake.link_up() || stopping()) {
    return;
  }
  Error error{ErrorKind::transient,
              "this process was frozen for " + std::to_string(late->count()) + " s",
              "find out what stopped it; another relay may have taken over meanwhile", ""};
  if (tenure_->tracker.in_flight(AckTracker::Place::sink) > 0 ||
      !tenure_->publisher.isolator().quiet()) {
    replace_producer(now);
  }
  lose_source(on_side(ErrorSide::relay, caused_by(ErrorCause::frozen, std::move(error))), now);
}

/// What is in flight gets its receipts first, or the recovery would repeat it.
void Relay::wind_up(Now now) {
  if (phase_ == Phase::stopped || phase_ == Phase::finishing) return;
  auto settled = tenure_->handshake.settle_committed();
  if (!settled) return lose_source(std::move(settled).error(), now);
  counters_.acknowledged += *settled;
  settle(now);
  tenure_->handshake.save_receipts(SaveMode::exact);
  // The records in flight may be the only copy of deleted rows, so they outlast an outage.
  const Trouble trouble = sink_.trouble();
  if (!tenure_->ends_at || (trouble && is_outage(*trouble))) {
    tenure_->ends_at = now.mono + kWindUpPatience;
  }
  const bool awaits_sink =
      tenure_->tracker.in_flight(AckTracker::Place::sink) > 0 && now.mono < *tenure_->ends_at;
  if (!awaits_sink && !receipts().has_unwritten()) end_tenure(TenureEnd::recovery, now);
}

bool Relay::rests_for_recovery() const {
  return ports_.table_recovery != nullptr && ports_.table_recovery->asks_for_tenure() &&
         !tenure_->tracker.in_transaction() && !tenure_->tracker.unfinished() &&
         tenure_->handshake.vouches_for_flushed() && !retry_progress().running;
}

/// Ends the tenure for rows that were found later, at a moment when that repeats nothing.
void Relay::serve_recovery(Now now) {
  if (!rests_for_recovery() || phase_ != Phase::streaming || stopping()) return;
  const bool is_quiet = tenure_->tracker.idle() && tenure_->publisher.isolator().quiet() &&
                        (reader_ == nullptr || reader_->unresolved() == 0);
  if (is_quiet && tenure_->confirmer.confirmed() >= tenure_->handshake.position() &&
      !source_.handshake()->has_unstored_gaps()) {
    end_tenure(TenureEnd::recovery, now);
  }
}

void Relay::end_tenure(TenureEnd why, Now now) {
  if (transactional_ || tenure_->tracker.in_flight_records() > 0 ||
      !tenure_->publisher.isolator().quiet()) {
    tenure_->publisher.restart_sink(now);
  }
  if (tenure_->publisher.trouble()) observer_.on_rows_held({});
  // The rows that were acknowledged get their receipts, whoever holds the slot.
  tenure_->handshake.receipts().stream_joined(Lsn());
  // A stream that has begun at this relay's own position may lack rows that the slot still has.
  if (source_.state() != SourceState::waiting) rewind(now);
  if (SlotHandshake* const slot = source_.handshake()) slot->end_tenure(why);
  if (place_ != nullptr) place_->end_tenure(now);
  if (ports_.journal != nullptr) ports_.journal->took_over(now.wall);
  const RetryProgress retry = retry_progress();
  tenure_ = std::make_unique<Tenure>(options_, ports_, counters_, traffic_);
  tenure_->publisher.retry().inherit(retry);
  ++counters_.tenures_ended;
}

void Relay::serve_peers(Now now) {
  Peers* const peers = ports_.peers;
  if (peers == nullptr) return;
  paused_for_all_ = peers->is_paused();
  if (stopping() || now.mono < next_fitness_check_) return;
  next_fitness_check_ = now.mono + kFitnessInterval;
  yield_.count(counters_.acknowledged);
  const Trouble trouble = sink_.trouble();
  const Fitness fitness = paused_by_operator() ? Fitness::unsure : yield_.judge(trouble, now.mono);
  peers->set_fitness(fitness);
  const bool standby_is_fitter =
      fitness == Fitness::cut_off && tenure_->handshake.link_up() && peers->standby_is_able();
  if (!yield_.yields(standby_is_fitter, now.mono)) return;
  ++counters_.sink_restarts;
  tenure_->publisher.restart_sink(now);
  leave_stream(now.mono + options_.yield_time);
  observer_.on_sink_restart(
      on_side(ErrorSide::sink, prefixed("the slot is left to a standby relay: ", *trouble)),
      tenure_->handshake.position());
}

void Relay::lose_source(Error error, Now now) {
  error = on_side(ErrorSide::database, std::move(error));
  pending_.held = false;
  source_.close();
  tenure_->handshake.link_lost();
  tenure_->tracker.link_lost();
  if (const Action action = rule_.decide(error, Side::source); action != Action::retry) {
    error.restarts = action == Action::restart;
    // When the slot is gone, what is in flight may be the only copy left: wait for its acks. After
    // a configuration error the server still has it all.
    const bool may_be_only_copy = error.kind == ErrorKind::fatal && phase_ != Phase::finishing;
    stop_with(std::move(error), now);
    enter(may_be_only_copy || tenure_->handshake.gap().pending() ? Phase::draining
                                                                 : Phase::stopped);
    return;
  }
  // A polled batch that the sink has not taken in time ends the stream, but not the connection.
  if (error.side != ErrorSide::sink) ++counters_.source_losses;
  auto delay = backoff_.next();
  if (error.kind == ErrorKind::configuration) {
    source_relapses_.add(now.mono);
    delay = std::max(delay, source_relapses_.next_delay());
  } else if (ports_.replacement != nullptr && !tenure_->handshake.delays_new_slot() &&
             tenure_->handshake.ever_streamed() &&
             (error.cause == ErrorCause::unreachable || error.code.empty())) {
    delay = std::min(delay, std::max(kPromotionPollInterval, options_.reconnect_first));
  }
  retry_at_ = now.mono + delay;
  observer_.on_source_lost(error, delay);
  if (phase_ == Phase::finishing) {
    // Whether the server has the last status is unknown; a restart may repeat what it lacks.
    enter(Phase::stopped);
  } else if (phase_ != Phase::draining) {
    enter(Phase::backing_off);
  }
}

void Relay::lose_sink(Error error, Now now) {
  error = on_side(ErrorSide::sink, std::move(error));
  if (phase_ == Phase::stopped) {
    return;
  }
  if (stopping() && tenure_->handshake.gap().pending() && error.kind == ErrorKind::transient) {
    shutdown_.skip_drain();
    tenure_->publisher.restart_sink(now);
    tenure_->handshake.gap().reload(now);
    return;
  }
  give_up_gap_record();
  if (tenure_->publisher.isolator().isolating()) {
    if (!tenure_->publisher.isolator().one_alone()) {
      ++counters_.isolations;
      observer_.on_isolation(error, tenure_->publisher.suspects());
    }
    replace_producer(now);
    return;
  }
  if (shutdown_.error()) {
    shutdown_.skip_drain();  // Nothing more will come.
    return;
  }
  if (error.code == kFencedCode && !(tenure_->handshake.link_up() && tenure_->handshake.joined())) {
    // Whoever takes the slot fences its former holder, which is no fault of either.
    error.kind = ErrorKind::transient;
    error.hint = "nothing to do: this relay publishes again only once it holds the slot";
  }
  if (rule_.decide(error, Side::sink) != Action::retry) {
    shutdown_.skip_drain();
    stop_with(std::move(error), now);
    return;
  }
  if (error.kind != ErrorKind::transient ||
      sink_relapses_.recent(now.mono) >= options_.sink_losses_max) {
    back_off_from_sink(std::move(error), now);
    return;
  }
  ++counters_.sink_restarts;
  sink_relapses_.add(now.mono);
  replace_producer(now);
  observer_.on_sink_restart(error, tenure_->handshake.position());
}

/// A new producer would fail alike just now. The slot is released meanwhile, so that a standby that
/// can reach the broker takes over.
void Relay::back_off_from_sink(Error error, Now now) {
  error = on_side(ErrorSide::sink, std::move(error));
  if (stopping()) {
    shutdown_.skip_drain();
    return;
  }
  ++counters_.sink_restarts;
  sink_relapses_.add(now.mono);
  tenure_->publisher.restart_sink(now);
  leave_stream(now.mono + sink_relapses_.next_delay());
  observer_.on_sink_restart(error, tenure_->handshake.position());
  sink_error_ = std::move(error);
}

/// A new producer in mid-stream; the stream comes again only if it has to.
void Relay::replace_producer(Now now) {
  tenure_->publisher.restart_sink(now);
  if (tenure_->tracker.lost_records() == 0) {
    tenure_->handshake.sink_restarted(now);
  } else if (phase_ == Phase::backing_off && retry_at_ > now.mono) {
    leave_stream(retry_at_);
  } else {
    rewind(now);
  }
}

/// Every planned reconnect: the stream comes again at once, and no standby gets the slot meanwhile.
/// It would meet the same cause and hand the slot back, and repeat what is not confirmed.
void Relay::rewind(Now now) {
  SlotHandshake* const slot = source_.handshake();
  if (slot != nullptr && phase_ != Phase::finishing && phase_ != Phase::stopped) {
    slot->plan_return(now);
  }
  leave_stream(now.mono);
}

/// Closes the stream, which comes again from the flushed position at that time.
void Relay::leave_stream(MonoTime until) {
  pending_.held = false;
  tenure_->handshake.link_lost();
  tenure_->tracker.link_lost();
  source_.close();
  retry_at_ = until;
  if (phase_ == Phase::finishing) {
    enter(Phase::stopped);
  } else if (phase_ != Phase::draining) {
    enter(Phase::backing_off);
  }
}

/// If the claim fails, another relay may take the slot and fence a transactional producer, even
/// unnoticed. A new one writes nothing until this relay has the slot and has read the checkpoint.
void Relay::reconnect_as_planned(Now now) {
  if (transactional_ && phase_ != Phase::finishing) {
    tenure_->publisher.restart_sink(now);
  }
  rewind(now);
}

void Relay::note_what_works(Now now) {
  if (rule_.settled() && !sink_error_) {
    return;
  }
  const SourceState source = source_.state();
  const bool standby = source == SourceState::waiting;
  const bool publishes = tenure_->handshake.ready();
  const bool checkpointed = publishes && checkpoints_.durable().is_valid();
  if (standby || source == SourceState::streaming) {
    rule_.prove(Side::source);
  }
  if (standby || publishes) {
    rule_.prove(Side::dead_letters);
  }
  const bool idle = publishes && now.mono - tenure_->handshake.joined_at() >= kIdleProof;
  if ((standby || checkpointed || idle) && sink_.healthy()) {
    rule_.prove(Side::sink);
    sink_error_.reset();
  }
  if (publishes) {
    rule_.note_streamed();
  }
  if (checkpointed || (publishes && checkpoints_.loaded())) {
    rule_.note_checkpoint();
  }
}

}  // namespace outrider
