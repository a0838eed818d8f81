// Dead letters: rows that leave their place, rows that left it before, and the way back.
#include <algorithm>
#include <utility>
#include <variant>

#include "outrider/relay/relay.h"

namespace outrider {
namespace {

constexpr std::chrono::milliseconds kTopicPause{1'000};
/// Rows are counted anew when the outbox tables change, so the letter of another row may have a
/// row's place. With the same time as well, the second would be taken for a repeat and not be
/// stored.
constexpr std::chrono::microseconds kLetterShift{1};

}  // namespace

bool Relay::store_letter(const AckTracker::Row& row, DeadLetterReason reason, const Error& error,
                         Now now) {
  // Without a change `row_` still has the record of the row before.
  const bool mapped = raw_row_.empty() && !pending_.undecodable;
  DeadLetter letter;
  letter.row = row.place;
  letter.xid = open_.context.xid;
  letter.commit_time = open_.context.commit_time;
  while (known_letters_.find(row.place, letter.commit_time) != nullptr) {
    letter.commit_time += kLetterShift;
  }
  letter.event = row_.event;
  letter.record = mapped ? &row_.record : nullptr;
  letter.raw_row = raw_row_;
  letter.reason = reason;
  letter.code = error.code;
  letter.message = error.message;
  const bool follower = reason == DeadLetterReason::key_parked;
  const bool topic_fault =
      reason == DeadLetterReason::topic_missing || reason == DeadLetterReason::not_authorised;
  letter.attempts = follower || topic_fault ? 0 : 1;
  // A follower is one of its key's letters, whatever the policy is by now.
  const bool parks = options_.dead_letters.on_poison == OnPoison::park_key || follower;
  if (parks && !row_.event.aggregate_id.empty()) {
    // An earlier row of the key may still be refused, and has to be its first letter then.
    if (!follower && !producer_.isolator.quiet()) {
      return false;
    }
    letter.parked_key = row_.event.aggregate_id;
  }
  if (!(place_ != nullptr ? keep_letter(row, letter, now) : send_letter(row, letter, now))) {
    return false;
  }
  if (shutdown_.error()) {
    return true;
  }
  if (letter.parked_key) {
    // A resumed snapshot may bring the same row at a lower place.
    RowPlace& first =
        parked_keys_.try_emplace(std::string(*letter.parked_key), row.place).first->second;
    first = std::min(first, row.place);
    retry_.parked(*letter.parked_key);
  }
  if (!follower) {
    breaker_.take();
    ++counters_.refused;
  } else {
    ++counters_.followers;
  }
  ++counters_.dead_letters;
  observer_.on_dead_letter(row_.event, row.place, reason, error);
  raw_row_.clear();
  return true;
}

bool Relay::keep_letter(const AckTracker::Row& row, const DeadLetter& letter, Now now) {
  auto stored = place_->store(letter, row.sequence, now);
  if (!stored) {
    stop_with(std::move(stored).error(), now);
    return true;
  }
  if (*stored == ProduceStatus::busy) {
    return false;
  }
  const std::uint32_t size = letter.record != nullptr
                                 ? in_flight_size(*letter.record)
                                 : static_cast<std::uint32_t>(letter.raw_row.size());
  tracker_.take_row(size, AckTracker::Place::dead_letters,
                    {0, now.mono, AckTracker::Partition::unknown, 0});
  return true;
}

/// To the dead-letter topic: alone, so that a refusal is its own.
bool Relay::send_letter(const AckTracker::Row& row, const DeadLetter& letter, Now now) {
  if (!producer_.isolator.quiet()) {
    return false;
  }
  const KafkaRecord& record = letter_record_.make(letter, options_.dead_letters.topic, now.wall);
  auto produced = sink_.produce(record, row.sequence, open_.produce_options, now);
  if (!produced && produced.error().kind == ErrorKind::configuration) {
    return hold(now.mono + kTopicPause, "dead-letter topic: " + describe(produced.error()));
  }
  if (!produced) {
    stop_with(place_failed(std::move(produced).error()), now);
    return true;
  }
  if (*produced == ProduceStatus::busy) {
    return false;
  }
  tracker_.take_row(in_flight_size(record), AckTracker::Place::sink,
                    hand_over(record, options_.dead_letters.topic, now));
  producer_.isolator.sent(row.sequence, PoisonIsolator::Sent::as_dead_letter);
  return true;
}

Error Relay::place_failed(Error error) const {
  error.kind = ErrorKind::fatal;
  error.message = "a dead letter cannot be kept, and nothing is dropped: " + error.message;
  error.hint = "make room in topic \"" + options_.dead_letters.topic +
               "\" (max.message.bytes), or keep dead letters in the table (empty "
               "dead_letters.topic)";
  return error;
}

// ---- letters of before -------------------------------------------------------------------------

/// A stream begins: what is parked, and which rows to come have a letter already.
void Relay::read_place(bool first, bool taken_over) {
  if (place_ == nullptr) {
    return;
  }
  const Lsn end = recovery_.start().server_wal_end;
  const bool exact = end.is_valid();
  // Whenever the tracker does not know, or has forgotten, which rows are settled.
  if (reader_ != nullptr && reader_->names_rows() &&
      (first || taken_over || source_.traits().begins_anew)) {
    known_letters_.read(recovery_.start().slot_confirmed_lsn, exact ? end : Lsn::max());
  }
  if (!first && !taken_over) {
    return;
  }
  if (tracker_.in_flight(AckTracker::Place::dead_letters) == 0) {
    parked_keys_.clear();
  }
  for (const ParkedKey& parked : place_->parked_keys()) {
    // A place beyond the WAL is of another history, and all rows of this one come after it.
    const bool ahead = exact && parked.first.commit_lsn >= end;
    parked_keys_.emplace(parked.key, ahead ? RowPlace{} : parked.first);
  }
}

/// The place does one fetch at a time.
void Relay::read_known_letters(Now now) {
  if (reader_ != nullptr && !retry_.reading()) {
    known_letters_.drive(*reader_, tracker_.flushed_lsn(), now);
  }
}

/// The columns of `pending_.change` as they came.
std::string Relay::raw_row() const {
  const auto* message = std::get_if<LogicalMessage>(&pending_.change);
  return message != nullptr
             ? encode_raw_row(*message, open_.annotations.headers())
             : encode_raw_row(std::get<Insert>(pending_.change), open_.annotations.headers());
}

/// It was stored before a crash, and the position was not. Another row may stand at its place by
/// now, when the outbox tables were changed in between: that one is not left out.
bool Relay::has_letter(const AckTracker::Row& row) const {
  const bool timed = open_.lone == OpenTransaction::Lone::no;
  for (WallTime time = open_.context.commit_time;; time += kLetterShift) {
    const auto* letter = known_letters_.find(row.place, timed ? std::optional(time) : std::nullopt);
    if (letter == nullptr) {
      return false;
    }
    const bool own =
        letter->content ==
        (letter->mapped ? KnownLetters::digest(row_.event.event_id)
                        : KnownLetters::digest(pending_.undecodable ? raw_row_ : raw_row()));
    if (own || !timed) {
      return own;
    }
  }
}

void Relay::serve_place(Now now) {
  if (place_ == nullptr || phase_ == Phase::stopped) {
    return;
  }
  place_->set_storing(recovery_.ready() || stopping());
  if (auto driven = place_->drive(now); !driven) {
    stop_with(std::move(driven).error(), now);
    if (tracker_.in_flight(AckTracker::Place::dead_letters) > 0) {
      shutdown_.skip_drain();
    }
  }
  std::uint64_t sequence = 0;
  while (place_->next_stored(sequence)) {
    if (tracker_.under_way(sequence, AckTracker::Place::dead_letters)) {
      tracker_.acknowledge(sequence);
    }
  }
  read_known_letters(now);
  if (place_->takes_over_keys()) {
    parked_keys_.clear();
  }
  settle(now);
}

// ---- sending letters again ---------------------------------------------------------------------

bool Relay::start_retry(RetryRequest request) {
  return reader_ != nullptr && retry_.start(std::move(request));
}

/// Not before the rows of all letters have come: one whose letter is gone would be sent.
/// Nor while lost rows come again, unless one of them may be waiting for it: the letter would
/// overtake them.
bool Relay::retry_may_begin() const {
  const bool rewound = tracker_.lost_records() > 0 && held_why_.empty();
  return recovery_.ready() && !stopping() && !rewound && recovery_.vouches_for_flushed() &&
         known_letters_.passed(tracker_.flushed_lsn());
}

/// Exactly once a letter is sent only between two transactions, so an open one is read to its end.
/// That includes one whose link was lost half-way: its rows keep a Kafka transaction open.
bool Relay::retry_awaits_commit() const {
  return transactions_ != nullptr && (tracker_.in_transaction() || tracker_.has_partial());
}

bool Relay::rows_wait_for_retry() const {
  return retry_has_turn_ || (retry_.catching_up() && retry_may_begin() && !retry_awaits_commit());
}

void Relay::serve_retry(Now now) {
  retry_has_turn_ = false;
  if (reader_ == nullptr) {
    return;
  }
  const bool may_begin = retry_may_begin();
  retry_.drive(*reader_, may_begin, now);
  while (auto key = retry_.take_released_key()) {  // Before another row of it is parked.
    parked_keys_.erase(*key);
  }
  if (transactions_ != nullptr && reader_->unresolved() > 0) {
    // Until the letter that was sent is removed, only the stored position says that it was: no
    // other may take its place.
    retry_has_turn_ = true;
    return;
  }
  if (!may_begin || !retry_.wants_turn(now) || producer_.isolator.isolating()) {
    return;
  }
  if (tracker_.lost_records() > 0 && tracker_.front()->row < retry_.row()) {
    retry_.give_up({ErrorKind::transient, "earlier rows are still waiting: " + held_why_,
                    "give the command again when they are published", ""},
                   now);
    return;
  }
  // In a Kafka transaction of its own, so that rows and a letter never share an outcome.
  // A row that is held for room among the parked keys may wait for this very letter.
  retry_has_turn_ = !retry_awaits_commit() || (pending_.held && tracker_.in_flight_records() == 0);
  const bool quiet =
      producer_.isolator.quiet() &&
      (transactions_ == nullptr || (retry_has_turn_ && tracker_.in_flight_records() == 0));
  if (!quiet) {
    return;
  }
  // Its only other copy goes when it is acknowledged, so it must not be too old to stay.
  auto produced = sink_.produce(retry_.record(), retry_.sequence(), {.stamp_expired = true}, now);
  if (!produced && produced.error().kind == ErrorKind::poison) {
    observer_.on_retried(retry_.number(), retry_.event_id(), &produced.error());
    retry_.refused(*reader_, produced.error(), now);
  } else if (!produced) {
    retry_.give_up(produced.error(), now);
  } else if (*produced == ProduceStatus::accepted) {
    producer_.isolator.sent(retry_.sequence(), PoisonIsolator::Sent::alone);
    retry_.sent();
    if (transactions_ != nullptr) {
      // Rows of the open transaction that became letters have no mark yet; this may be one's.
      if (tracker_.in_transaction() && open_.rows > 0) {
        mark_row(now);
      }
      ResumePoint point = producer_.marked;
      point.lsn = std::max(point.lsn, tracker_.flushed_lsn());
      point.retried_letter = retry_.number();
      point.retried_row = retry_.row();
      point.history = recovery_.mark_of(point);
      transactions_->mark(recovery_.written(point), true, now);
    }
  }
}

}  // namespace outrider
