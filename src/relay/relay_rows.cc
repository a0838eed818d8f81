// What becomes of a row: a record, a dead letter, or a reason to wait or to stop.
#include <algorithm>
#include <utility>
#include <variant>

#include "outrider/base/murmur2.h"
#include "outrider/relay/relay.h"

namespace outrider {
namespace {

using Sent = PoisonIsolator::Sent;

constexpr std::chrono::milliseconds kTopicMemory{10'000};
/// Something that no descriptor tells of is looked at again this often.
constexpr std::chrono::milliseconds kLookAgain{100};

DeadLetterReason reason_of(const Rejection& error, bool refused_by_broker) {
  if (error.reason == RejectReason::too_large) return DeadLetterReason::too_large;
  if (error.reason == RejectReason::bad_timestamp) return DeadLetterReason::bad_timestamp;
  return refused_by_broker ? DeadLetterReason::refused : DeadLetterReason::unroutable;
}

DeadLetterReason topic_reason_of(const Rejection& error) {
  return error.reason == RejectReason::not_authorised ? DeadLetterReason::not_authorised
                                                      : DeadLetterReason::topic_missing;
}

}  // namespace

/// True: the row is done with here, or the relay stops because of it. False: it is held.
bool Relay::settle_row(const AckTracker::Row& row, const Error* fault, Now now) {
  if (producer_.isolator.one_alone()) {
    return false;
  }
  if (reader_ != nullptr && transactions_ != nullptr && reader_->unresolved() > 0) {
    return false;  // The next position would no longer name the dead letter that was sent.
  }
  if (place_ != nullptr && !known_letters_.reached(row.place)) {
    read_known_letters(now);
    return false;
  }
  if (has_letter(row)) {
    tracker_.take_row(0, AckTracker::Place::dead_letters,
                      {0, now.mono, AckTracker::Partition::unknown, 0});
    tracker_.acknowledge(row.sequence);
    ++counters_.known_rows;
    return true;
  }
  if (fault == nullptr) {
    put_annotations(open_.annotations.headers(), row_.record.headers);
  } else if (!pending_.undecodable) {
    raw_row_ = raw_row();
  }
  if (follows_parked(row.place)) {
    const Error follows{ErrorKind::poison, "an earlier event of the key is parked", {}, {}};
    return store_letter(row, DeadLetterReason::key_parked, follows, now);
  }
  if (fault != nullptr) {
    const DeadLetterReason reason =
        pending_.undecodable ? DeadLetterReason::undecodable : DeadLetterReason::unroutable;
    return fault_of_row(row, reason, *fault, now);
  }
  if (const Rejection* verdict = refusals_.verdict(row.place)) {
    return fault_of_row(row, reason_of(*verdict, true), *verdict, now);
  }
  return send_row(row, now);
}

bool Relay::follows_parked(const RowPlace& place) const {
  if (parked_keys_.empty() || row_.event.aggregate_id.empty()) {
    return false;
  }
  auto parked = parked_keys_.find(row_.event.aggregate_id);
  return parked != parked_keys_.end() && parked->second < place;
}

bool Relay::send_row(const AckTracker::Row& row, Now now) {
  const std::string_view topic = row_.record.topic;
  if (topic == faulty_topic_ && now.mono < topic_fault_until_) {
    return fault_of_topic(row, topic_error_, now);
  }
  const bool suspect = refusals_.is_suspect(row.place);
  if (suspect && !producer_.isolator.quiet()) {
    return false;
  }
  auto produced = sink_.produce(row_.record, row.sequence, open_.produce_options, now);
  if (!produced) {
    switch (produced.error().kind) {
      case ErrorKind::poison:
        return fault_of_row(row, reason_of(produced.error(), false), produced.error(), now);
      case ErrorKind::configuration:
        note_topic_fault(std::string(topic), produced.error(), now);
        return fault_of_topic(row, topic_error_, now);
      case ErrorKind::transient:
      case ErrorKind::fatal:
        stop_with(std::move(produced).error(), now);
        return true;
    }
  }
  if (*produced == ProduceStatus::busy) {
    return false;
  }
  const std::uint32_t size = in_flight_size(row_.record);
  tracker_.take_row(size, AckTracker::Place::sink, hand_over(row_.record, topic, now));
  producer_.isolator.sent(row.sequence, suspect ? Sent::alone : Sent::in_batch);
  ++counters_.events;
  counters_.bytes += size - kRecordOverheadBytes;
  note_held({});
  return true;
}

// ---- faults ------------------------------------------------------------------------------------

void Relay::note_topic_fault(std::string topic, Rejection error, Now now) {
  ++counters_.topic_faults;
  if (topic != faulty_topic_) {
    topic_backoff_.reset();
  }
  faulty_topic_ = std::move(topic);
  topic_error_ = std::move(error);
  topic_fault_until_ = now.mono + (options_.dead_letters.on_topic_error == OnTopicError::dead_letter
                                       ? kTopicMemory
                                       : topic_backoff_.next());
}

bool Relay::fault_of_topic(const AckTracker::Row& row, const Rejection& error, Now now) {
  switch (options_.dead_letters.on_topic_error) {
    case OnTopicError::wait:
      return hold(topic_fault_until_, describe(error));
    case OnTopicError::stop:
      ++counters_.refused;
      observer_.on_row_refused(row_.event, row.place.commit_lsn, error);
      stop_with(error, now);
      return true;
    case OnTopicError::dead_letter:
      break;
  }
  if (!breaker_.allows(now.mono)) {
    // The row is tried again first: the topic may be back by then.
    topic_fault_until_ = std::min(topic_fault_until_, breaker_.next(now.mono));
    return hold(breaker_.next(now.mono), breaker_reason(error));
  }
  return store_letter(row, topic_reason_of(error), error, now);
}

bool Relay::fault_of_row(const AckTracker::Row& row, DeadLetterReason reason, const Error& error,
                         Now now) {
  if (options_.dead_letters.on_poison == OnPoison::stop) {
    ++counters_.refused;
    observer_.on_row_refused(row_.event, row.place.commit_lsn, error);
    stop_with(error, now);
    return true;
  }
  if (!breaker_.allows(now.mono)) {
    return hold(breaker_.next(now.mono), breaker_reason(error));
  }
  const bool parks =
      options_.dead_letters.on_poison == OnPoison::park_key && !row_.event.aggregate_id.empty();
  if (parks &&
      parked_keys_.size() >= static_cast<std::size_t>(options_.dead_letters.parked_keys_max)) {
    // No letter is sent while the row of one is still to come.
    const char* way_out = known_letters_.passed(tracker_.flushed_lsn())
                              ? "release some (outrider dead-letters release KEY), or raise it"
                              : "raise it and restart; none can be released before this row";
    return hold(now.mono + kLookAgain,
                std::to_string(parked_keys_.size()) +
                    " keys are parked, which is dead_letters.parked_keys_max: " + way_out);
  }
  return store_letter(row, reason, error, now);
}

std::string Relay::breaker_reason(const Error& error) const {
  const std::string code = error.code.empty() ? "" : " (" + error.code + ")";
  return "rows become dead letters faster than dead_letters.burst and per_minute allow; the last "
         "one: " +
         error.message + code + "; find what they have in common (outrider dead-letters list)";
}

/// `topic`: the record's, in the view whose address lasts.
AckTracker::HandOver Relay::hand_over(const KafkaRecord& record, std::string_view topic, Now now) {
  AckTracker::HandOver with{traffic_.topic_number(topic), now.mono, AckTracker::Partition::unknown,
                            0};
  if (record.partition) {
    with.how = AckTracker::Partition::given;
    with.partition = static_cast<std::uint32_t>(*record.partition);
  } else if (record.key) {
    with.how = AckTracker::Partition::by_key;
    with.partition = murmur2(*record.key);
  }
  return with;
}

/// Once a row, also when it comes again after a lost link or producer.
void Relay::note_received(const AckTracker::Row& row) {
  if (row.sequence > received_sequence_) {
    received_sequence_ = row.sequence;
    traffic_.received(row_.event.table, row_bytes_);
  }
}

std::uint64_t Relay::pending_records() const {
  const bool row_waits = pending_.held && pending_.is_row();
  // While lost rows come again the one that waits is one of them.
  const std::uint64_t waiting = row_waits && tracker_.lost_records() == 0 ? 1 : 0;
  return tracker_.in_flight_records() + tracker_.lost_records() + waiting;
}

// ---- refusals ----------------------------------------------------------------------------------

void Relay::accepted(std::uint64_t sequence) {
  if (producer_.isolator.accepted(sequence) == Sent::in_batch) {
    return;
  }
  if ((sequence & DeadLetterRetry::kSequenceBit) == 0 &&
      tracker_.under_way(sequence, AckTracker::Place::sink)) {
    refusals_.acquit(tracker_.place_of(sequence));
    if (!faulty_topic_.empty()) {
      faulty_topic_.clear();
      topic_backoff_.reset();
    }
  }
}

/// SinkLost comes next; until then neighbours of the same batch are reported.
void Relay::take_refused(Refused refused, Now now) {
  if (refused.error.kind == ErrorKind::transient || refused.error.kind == ErrorKind::fatal) {
    lose_sink(std::move(refused.error), now);
    return;
  }
  const Sent how = producer_.isolator.refused(refused.sequence);
  const bool row_fault = refused.error.kind == ErrorKind::poison;
  if ((refused.sequence & DeadLetterRetry::kSequenceBit) != 0) {
    if (row_fault) {
      observer_.on_retried(retry_.number(), retry_.event_id(), &refused.error);
      retry_.refused(*reader_, refused.error, now);
    } else {
      retry_.give_up(refused.error, now);
    }
    return;
  }
  const RowPlace place = tracker_.place_of(refused.sequence);
  refusals_.suspect(place);
  if (how == Sent::in_batch) {
    return;
  }
  if (how == Sent::as_dead_letter) {
    stop_with(place_failed(std::move(refused.error)), now);
  } else if (row_fault) {
    refusals_.condemn(place, std::move(refused.error));
  } else {
    note_topic_fault(std::move(refused.topic), std::move(refused.error), now);
  }
}

void Relay::isolate(Error error, Now now) {
  if (!producer_.isolator.one_alone()) {
    ++counters_.isolations;
    observer_.on_isolation(error, refusals_.suspects());
  }
  replace_producer(now);
}

// ---- waiting -----------------------------------------------------------------------------------

bool Relay::hold(MonoTime until, const std::string& why) {
  held_until_ = until;
  note_held(why);
  return false;
}

void Relay::note_held(const std::string& why) {
  if (why != held_why_) {
    held_why_ = why;
    observer_.on_rows_held(held_why_);
  }
}

bool Relay::rows_wait_for_operator() const { return paused_by_operator_; }

std::string Relay::trouble() const {
  if (paused_by_operator_) {
    return "paused by an operator (outrider resume goes on)";
  }
  if (place_ != nullptr && !place_->trouble().empty() && recovery_.link_up()) {
    return "dead letters: " + place_->trouble();
  }
  return held_why_;
}

}  // namespace outrider
