// When DeadLetterRetry has its turn between the rows, and how it sends a batch.
#include <algorithm>
#include <utility>

#include "core/relay/dead_letter_retry.h"
#include "core/relay/letter_reasons.h"
#include "core/relay/origins.h"
#include "core/relay/recent_events.h"

namespace outrider {

/// True if dead letters may be retried now. The flushed LSN must be past the rows of all dead
/// letters, or a replay would resend a row after its dead letter is removed. Retries also must not
/// overtake rows replayed after a sink restart, unless a blocked row may be waiting for the retry.
bool DeadLetterRetry::may_begin() const {
  const bool rewound = tracker_.lost_records() > 0 && !outlet_.holdup().row_waits();
  return handshake_.ready() && ports_.checkpoints.is_signed() && !rewound &&
         handshake_.vouches_for_flushed() && book_.known.passed(tracker_.flushed_lsn());
}

/// True if a dead-letter retry must wait for the open PostgreSQL transaction to end, as
/// exactly-once mode requires. A transaction that was interrupted by a reconnect counts as open,
/// because its rows keep a Kafka transaction open.
bool DeadLetterRetry::awaits_commit() const {
  return transactions_ != nullptr && (tracker_.in_transaction() || tracker_.has_partial());
}

/// True in exactly-once mode while a resent dead letter has yet to be removed from the store. Only
/// the current checkpoint records the resend, so no new checkpoint may be written until then.
bool DeadLetterRetry::unresolved() const {
  return transactions_ != nullptr && ports_.letter_reader != nullptr &&
         ports_.letter_reader->unresolved() > 0;
}

bool DeadLetterRetry::blocks_rows() const {
  return transactions_ != nullptr && (batch_size() > 0 || unresolved());
}

bool DeadLetterRetry::rows_wait() const {
  return has_turn_ || unresolved() ||
         ((is_next_ || holds_rows()) && may_begin() && !awaits_commit());
}

/// True if the letter would overtake a row that has to be sent again.
bool DeadLetterRetry::follows_lost_row(const StoredLetter& letter) const {
  return tracker_.lost_records() > 0 && tracker_.front()->row < letter.row;
}

bool DeadLetterRetry::serve(bool stopping, bool row_is_held, Now now) {
  has_turn_ = is_next_ = false;
  if (ports_.letter_reader == nullptr) {
    return false;
  }
  const bool is_allowed = !stopping && may_begin();
  let_rows_catch_up(row_is_held || ports_.source.has_buffered(), now);
  drive(*ports_.letter_reader, is_allowed, now);
  // Unblock the parked keys whose dead letters the retry has cleared, before more rows with those
  // keys are dead-lettered.
  while (auto key = take_released_key()) {
    book_.policy.release(*key);
  }
  if (unresolved()) {
    has_turn_ = true;
    return false;
  }
  if (!is_allowed || !wants_turn(now) || outlet_.isolator().isolating()) {
    return false;
  }
  if (follows_lost_row(letter())) {
    give_up({ErrorKind::transient,
             "earlier rows are still waiting: " + describe(outlet_.holdup().trouble()),
             "run the command again when they are published", ""},
            now);
    return false;
  }
  // A dead-letter retry gets its own Kafka transaction, so that it never commits or aborts with
  // streamed rows. It may interrupt a PostgreSQL transaction only if a row is blocked and nothing
  // is in flight: the row may have hit the limit on parked keys, and the retry may free a key.
  const bool idle = tracker_.in_flight_records() == 0;
  has_turn_ = !awaits_commit() || (row_is_held && idle);
  is_next_ = !has_turn_;
  // A sink that names the record that it refuses needs no pause in the rows for that.
  const bool alone = answers_ == nullptr && goes_alone();
  if (transactions_ != nullptr) {
    return has_turn_ && idle && outlet_.isolator().quiet() && send_batch(alone, now);
  }
  const bool may_send = alone ? outlet_.isolator().quiet() : !outlet_.isolator().one_alone();
  if (may_send && send_batch(alone, now)) has_turn_ = alone;
  return false;
}

/// Sends the letter at hand and those that may go with it. Returns false if none was taken.
bool DeadLetterRetry::send_batch(bool alone, Now now) {
  const Record& first = *record_;
  const ProduceResult produced =
      send_letter(first, alone ? PoisonIsolator::Sent::alone : PoisonIsolator::Sent::in_batch, now);
  if (!produced) rejected(produced.error(), now);
  if (produced != ProduceStatus::accepted) return false;
  // A letter that is not taken here begins the next batch, where its rejection is handled.
  while (const std::optional<Record> next = next_record()) {
    // Other sinks than Kafka get one send's worth, so that a stop need not wait for more.
    const bool fits = answers_ == nullptr || answers_->shares_send(first, *next, batch_size() + 1);
    if (!fits || follows_lost_row(next_letter()) ||
        send_letter(*next, PoisonIsolator::Sent::in_batch, now) != ProduceStatus::accepted) {
      break;
    }
  }
  return true;
}

ProduceResult DeadLetterRetry::send_letter(const Record& record, PoisonIsolator::Sent how,
                                           Now now) {
  const StoredLetter& letter = next_letter();
  const std::uint64_t sequence = next_sequence();
  // A topic that the operator has named instead is not one of the route's.
  if (record.topic == letter.topic) {
    if (Result<> counted = ports_.mapper.count_topic(record.topic); !counted) {
      return tl::unexpected(Rejection{std::move(counted).error()});
    }
  }
  const LetterOrigin origin(ports_.source.identity(), letter);
  const RowDetails details{{letter.table, letter.event_id, letter.event_type, letter.aggregate_id},
                           0,
                           letter.commit_time};
  // Give the resent record a new timestamp if it is older than the topic's retention. Otherwise the
  // event could be lost: the broker would expire the record, and we would delete its dead letter.
  ProduceResult produced = ports_.sink.produce(
      record, sequence,
      {.stamp_expired = true, .origin = &origin, .row = &details, .refused_before = true}, now);
  if (produced != ProduceStatus::accepted) return produced;
  outlet_.isolator().sent(sequence, how);
  batch_.add();
  outlet_.trail().retry_taken(sequence, letter.event_id, record, now);
  if (ports_.journal != nullptr) {
    ports_.journal->note(sequence, EventStage::sent, details.event, record.topic, now.wall);
  }
  return produced;
}

void DeadLetterRetry::delivered(std::uint64_t sequence, Now now) {
  const StoredLetter& letter = letter_of(sequence);
  ports_.observer.on_retried(letter.number, letter.event_id, nullptr);
  book_.policy.destination_works(record_of(letter));
  book_.streak.end();
  count_delivery(sequence, *ports_.letter_reader, now);
}

void DeadLetterRetry::refused(const Refused& report, PoisonIsolator::Sent how, Now now) {
  if (how == PoisonIsolator::Sent::in_batch) {
    // Kafka does not say which record of a batch it has refused, so this one is next sent alone.
    job_->suspects.insert(letter_of(report.sequence).number);
    return;
  }
  outlet_.trail().retry_failed(report.sequence, reason_of_refusal(report.error), now);
  stop_at(report.sequence, *ports_.letter_reader, now);
  rejected(report.error, now);
}

void DeadLetterRetry::turned_down(const TurnedDown& report, Now now) {
  std::vector<TurnedDown> unsent = answers_->take_followers(report.sequence);
  answers_->drop(report.sequence, now);
  unsent.push_back(report);
  outlet_.trail().retry_failed(report.sequence, reason_of_refusal(report.error), now);
  for (const TurnedDown& each : unsent) {
    outlet_.isolator().accepted(each.sequence);
    outlet_.trail().forget(each.sequence);
    // The journal forgets the attempt, so that the event shows as a dead letter again.
    EventJournal* const journal = ports_.journal;
    if (journal != nullptr) journal->note(each.sequence, EventStage::none, {}, {}, now.wall);
  }
  stop_at(report.sequence, *ports_.letter_reader, now);
  rejected(report.error, now, report.blame);
}

void DeadLetterRetry::rejected(const Rejection& error, Now now, Blame blame) {
  const StoredLetter& letter = letters_.front();
  if (error.kind == ErrorKind::poison) {
    ports_.observer.on_retried(letter.number, letter.event_id, &error);
    Error stored = error;
    stored.message = with_answer(error);
    count_refusal(*ports_.letter_reader, stored, blame != Blame::unproven, now);
    return;
  }
  if (error.kind == ErrorKind::configuration) {
    ports_.mapper.discount_topic(record_->topic);
    book_.streak.blame(error, letter.event_id, counters_.acknowledged);
  }
  give_up(error, now, error.scope);
}

void DeadLetterRetry::mark(Now now) {
  ResumePoint point = outlet_.marked();
  point.lsn = std::max(point.lsn, tracker_.flushed_lsn());
  name_batch(point);
  point.history = handshake_.mark_of(point);
  transactions_->mark(handshake_.written(point), true, now);
}

std::optional<MonoTime> DeadLetterRetry::deadline(Now now) const {
  if (ports_.letter_reader == nullptr || !may_begin()) {
    return std::nullopt;
  }
  // A due retry that waits for a delivery report or a commit needs no timer: both wake the loop.
  const bool waits =
      wants_turn(now) && (has_turn_ || outlet_.isolator().isolating() || awaits_commit());
  return earliest(waits ? std::nullopt : run_deadline(), hold_deadline());
}

}  // namespace outrider
