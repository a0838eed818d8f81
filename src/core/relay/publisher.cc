#include "core/relay/publisher.h"

#include <algorithm>
#include <chrono>
#include <limits>
#include <utility>
#include <variant>

#include "base/murmur2.h"
#include "base/text.h"
#include "core/model/record_headers.h"
#include "core/relay/origins.h"
#include "core/relay/recent_events.h"
#include "core/route/topic_name.h"

namespace outrider {
namespace {

using Sent = PoisonIsolator::Sent;

constexpr std::chrono::milliseconds kLetterTopicPause{1'000};
/// The store drops a dead letter as a duplicate if another has the same position and commit time,
/// so this step is added to the time of a different row that collides. Rows can collide because
/// their indexes within a transaction shift when the set of outbox tables changes.
constexpr std::chrono::microseconds kLetterShift{1};

bool is_retry(std::uint64_t sequence) { return (sequence & DeadLetterRetry::kSequenceBit) != 0; }

DeadLetterReason reason_of(const Rejection& error, DeadLetterReason otherwise) {
  if (error.reason == RejectReason::too_large) return DeadLetterReason::too_large;
  if (error.reason == RejectReason::bad_timestamp) return DeadLetterReason::bad_timestamp;
  return otherwise;
}

DeadLetterReason reason_of_destination(const Rejection& error) {
  return error.reason == RejectReason::not_authorised ? DeadLetterReason::not_authorised
                                                      : DeadLetterReason::topic_missing;
}

DeadLetterReason reason_of_refusal(const Rejection& error) {
  return error.kind == ErrorKind::poison ? reason_of(error, DeadLetterReason::refused)
                                         : reason_of_destination(error);
}

bool is_topic_fault(DeadLetterReason reason) {
  return reason == DeadLetterReason::topic_missing || reason == DeadLetterReason::not_authorised;
}

Error follows_parked_key() {
  return {ErrorKind::poison, "an earlier event of the key is parked", {}, {}};
}

/// Returns the message for a dead letter. Unlike the error's own, it must not be logged.
std::string with_answer(const Rejection& error) {
  return error.answer.empty() ? error.message : error.message + "; its answer: " + error.answer;
}

/// Serialises the unmapped source row for its dead letter.
std::string raw_row_of(const OutgoingRow& row) {
  if (row.source.undecodable) {
    return row.source.undecodable->bytes;
  }
  const auto annotations = row.transaction.annotations.headers();
  const auto* message = std::get_if<LogicalMessage>(&row.source.change);
  return message != nullptr ? encode_raw_row(*message, annotations)
                            : encode_raw_row(std::get<Insert>(row.source.change), annotations);
}

void note_row(EventJournal* journal, const OutgoingRow& row, EventStage stage, Now now) {
  if (journal == nullptr) return;
  const std::string_view topic = row.fault == nullptr ? row.mapped.record.topic : "";
  journal->note(row.sequence, stage, row.mapped.event, topic, now.wall);
}

}  // namespace

std::uint32_t in_flight_size(const Record& record) {
  std::uint64_t size =
      kRecordOverheadBytes + record.key.value_or("").size() + record.value.value_or("").size();
  for (const RecordHeader& header : record.headers) {
    size += header.name.size() + header.value.value_or("").size();
  }
  return static_cast<std::uint32_t>(
      std::min<std::uint64_t>(size, std::numeric_limits<std::uint32_t>::max()));
}

Publisher::Publisher(const RelayOptions& options, const RelayPorts& ports, AckTracker& tracker,
                     const StreamHandshake& handshake, RelayCounters& counters, Traffic& traffic)
    : ports_(ports),
      transactions_(ports.sink.transactional()),
      answers_(ports.sink.refusals()),
      letter_topic_(options.dead_letters.topic),
      sink_kind_(options.slot.sink),
      limits_only_streaks_(options.limits_only_streaks),
      tracker_(tracker),
      handshake_(handshake),
      counters_(counters),
      traffic_(traffic),
      trail_(ports.tracer, ports.source),
      policy_(options.dead_letters, options.random_seed),
      retry_(ports.mapper, options.dead_letters, transactions_ != nullptr,
             answers_ != nullptr ? std::optional(options.random_seed) : std::nullopt) {
  if (ports_.journal != nullptr) ports_.journal->begin_run();
}

Result<bool> Publisher::publish(const OutgoingRow& row, Now now) {
  Result<bool> taken = offer(row, now);
  if (!taken || !*taken) note_row(ports_.journal, row, EventStage::held, now);
  return taken;
}

Result<bool> Publisher::offer(const OutgoingRow& row, Now now) {
  const bool retry_commits = transactions_ != nullptr && retry_.batch_size() > 0;
  if (producer_.isolator.one_alone() || retry_commits || retry_unresolved() ||
      !producer_.turned_down.empty()) {
    return false;
  }
  if (!known_letters_.reached(row.place)) {
    read_known_letters(now);
    return false;
  }
  if (has_letter(row)) {
    tracker_.take_row(0, AckTracker::Place::dead_letters, {0, now.mono});
    tracker_.acknowledge(row.sequence);
    ++counters_.known_rows;
    // Clear the row's entry in the recent-events journal, which may still show it as waiting.
    note_row(ports_.journal, row, EventStage::none, now);
    return true;
  }
  if (skip_ && skips(row.sequence)) {
    return dead_letter(row, DeadLetterReason::refused, skip_->why, now);
  }
  if (row.fault != nullptr && row.fault->kind == ErrorKind::transient) {
    // The row waits for a schema registry look-up. No timer is needed: the result wakes the loop.
    return row.fault->message.empty() ? false : hold(row, now.mono, *row.fault, now);
  }
  if (policy_.follows_parked(row.mapped.event.aggregate_id, row.place)) {
    return dead_letter(row, DeadLetterReason::key_parked, follows_parked_key(), now);
  }
  if (row.fault != nullptr) {
    // A record in flight may yet show that its topic is missing, which frees a place for this one.
    if (row.fault->code == kTooManyTopics && !producer_.isolator.quiet()) {
      return false;
    }
    const DeadLetterReason reason =
        row.source.undecodable ? DeadLetterReason::undecodable : DeadLetterReason::unroutable;
    return poisoned(row, reason, *row.fault, now);
  }
  if (const RefusalBook::Verdict* verdict = refusals_.verdict(row.place)) {
    return condemned(row, *verdict, now);
  }
  return send_row(row, now);
}

Result<bool> Publisher::send_row(const OutgoingRow& row, Now now) {
  const Record& record = row.mapped.record;
  if (FailurePolicy::DestinationFault* fault = policy_.fault_of(record, now.mono)) {
    return destination_is_down(row, *fault, now);
  }
  const bool suspect = refusals_.is_suspect(row.place);
  if (suspect && !producer_.isolator.quiet()) {
    return false;
  }
  auto produced = produce(record, row, false, now);
  if (!produced) {
    Rejection& error = produced.error();
    if (error.kind == ErrorKind::poison) {
      return poisoned(row, reason_of(error, DeadLetterReason::unroutable), error, now);
    }
    if (error.kind != ErrorKind::configuration) {
      return fail(std::move(error));
    }
    ++counters_.topic_faults;
    return destination_is_down(
        row, policy_.destination_failed(record, std::move(error), now.mono, now.mono), now);
  }
  if (*produced == ProduceStatus::busy) {
    return false;
  }
  const std::uint32_t size = in_flight_size(record);
  tracker_.take_row(size, AckTracker::Place::sink, hand_over(record, now));
  static_cast<void>(ports_.mapper.count_topic(record.topic));  // The mapper has checked the limit.
  producer_.has_unmarked_records = true;
  producer_.isolator.sent(row.sequence, suspect ? Sent::alone : Sent::in_batch);
  note_row(ports_.journal, row, EventStage::sent, now);
  trail_.row_taken(row, now);
  ++counters_.events;
  counters_.bytes += size - kRecordOverheadBytes;
  holdup_.release();
  return true;
}

ProduceResult Publisher::produce(const Record& record, const OutgoingRow& row, bool divisible,
                                 Now now) {
  const RowOrigin origin(ports_.source, row.transaction, row.source, row.place);
  ProduceOptions options = row.transaction.produce_options;
  options.origin = &origin;
  options.divisible = divisible;
  const RowDetails details = details_of(row);
  options.row = &details;
  ProduceResult produced = ports_.sink.produce(record, row.sequence, options, now);
  if (produced || produced.error().reason != RejectReason::too_large) return produced;
  const std::optional<Record> smaller = without_yielding_headers(record);
  return smaller ? ports_.sink.produce(*smaller, row.sequence, options, now) : produced;
}

/// Returns the topic, partitioning and send time to track for an in-flight record.
AckTracker::HandOver Publisher::hand_over(const Record& record, Now now) {
  AckTracker::HandOver with{traffic_.topic_number(record.topic), now.mono};
  if (record.partition) {
    with.how = AckTracker::Partition::given;
    with.partition = static_cast<std::uint32_t>(*record.partition);
  } else if (record.key) {
    with.how = AckTracker::Partition::by_key;
    with.partition = murmur2(*record.key);
  }
  return with;
}

/// Lets a transactional sink commit up to `point`. Does nothing unless `point` is beyond the last
/// one, since positions repeat when the WAL is replayed after a reconnect.
void Publisher::mark(const ResumePoint& point, bool whole, Now now) {
  if (transactions_ == nullptr || point.lsn < producer_.marked.lsn ||
      (point.lsn == producer_.marked.lsn && point.partial_rows <= producer_.marked.partial_rows)) {
    return;
  }
  producer_.marked = point;
  producer_.has_unmarked_records = false;
  ResumePoint written = handshake_.written(point);
  written.history = handshake_.mark_of(written);
  // Snapshot rows belong to no transaction, so the sink may commit after any of them.
  transactions_->mark(written, whole || !written.snapshot.empty(), now);
}

bool Publisher::hold(const OutgoingRow& row, MonoTime until, Error why, Now now) {
  held_until_ = until;
  // Forget the topic and route errors of later rows, so that those rows get another attempt: a
  // missing topic, for example, may be created while this row is blocked.
  refusals_.forget_destination_verdicts();
  const std::string_view topic = row.fault == nullptr ? row.mapped.record.topic : "";
  if (holdup_.hold(row.sequence, row.mapped.event, topic, std::move(why), now.mono)) {
    ports_.observer.on_rows_held(holdup_.trouble());
  }
  return false;
}

void Publisher::review_holdup() {
  holdup_.release();
  if (holdup_.active() && !tracker_.awaits(holdup_.sequence())) {
    end_holdup();
  }
}

void Publisher::end_holdup() {
  holdup_.end();
  ports_.observer.on_rows_held({});
}

Trouble Publisher::trouble() const {
  if (holdup_.active()) {
    return holdup_.trouble();
  }
  // Report consecutive dead letters only if several keys are parked (blocked). The dead letters of
  // a single key, however many, do not affect other keys.
  return parked_keys() > 1 ? streak_.trouble(counters_.acknowledged) : Trouble();
}

std::optional<StuckEvent> Publisher::stuck_event() const {
  if (answers_ == nullptr || ports_.source.state() == SourceState::waiting) return std::nullopt;
  std::optional<StuckEvent> stuck = answers_->stuck_event();
  const bool held = holdup_.active() && tracker_.awaits(holdup_.sequence());
  if (held && (!stuck || holdup_.sequence() < stuck->sequence)) return holdup_.event();
  return stuck;
}

Result<StuckEvent> Publisher::skip(std::string_view event_id) {
  if (answers_ == nullptr) {
    return fail(ErrorKind::configuration, "events for Kafka cannot be skipped",
                "dead_letters.on_poison and on_topic_error decide about those that Kafka refuses");
  }
  std::optional<StuckEvent> stuck = stuck_event();
  if (!stuck) {
    return fail(ErrorKind::configuration, "no event is stuck at this relay, so none was skipped",
                "see outrider status; of several relays, ask the active one");
  }
  if (!event_id.empty() && event_id != stuck->id) {
    return fail(
        ErrorKind::configuration,
        "the event that is stuck is " + quote_escaping(stuck->id, '"') + ", so none was skipped",
        "only the oldest failing event can be skipped; see outrider status");
  }
  if (ports_.letter_writer == nullptr && letter_topic_.empty()) {
    return fail(ErrorKind::configuration, "this pipeline keeps no dead letters, so the event stays",
                "set dead_letters.on_poison to dead_letter or park_key, and run outrider reload");
  }
  if (policy_.parks_keys() && !policy_.may_park_another()) {
    return fail(ErrorKind::configuration, "no further key can be parked, so the event stays",
                "raise dead_letters.parked_keys_max, and run outrider reload");
  }
  if (skip_ && tracker_.awaits(skip_->sequence)) {
    if (skips(stuck->sequence)) return std::move(*stuck);
    return fail(transient("another event is being skipped", "try again in a moment"));
  }
  skip_ = {stuck->sequence,
           {ErrorKind::poison, "skipped by an operator: " + stuck->error.message,
            "once the cause is removed, run outrider dead-letters retry", stuck->error.code}};
  held_until_ = {};
  return std::move(*stuck);
}

SkipState Publisher::skip_state(std::uint64_t sequence) const {
  if (tracker_.awaits(sequence)) return SkipState::pending;
  return skip_ && skips(sequence) && skip_->has_letter ? SkipState::dead_letter : SkipState::gone;
}

/// True if an operator can unblock parked keys now by retrying their dead letters. Retries wait
/// until the flushed LSN is past every dead-lettered row, so that no such row is replayed too.
bool Publisher::can_release_keys() const { return known_letters_.passed(tracker_.flushed_lsn()); }

Result<bool> Publisher::poisoned(const OutgoingRow& row, DeadLetterReason reason,
                                 const Error& error, Now now) {
  const std::string_view key = row.mapped.event.aggregate_id;
  return follow(policy_.on_poison(key, error, can_release_keys(), now.mono), row, reason, error,
                now);
}

/// Applies the failure policy to a replayed row that the broker rejected earlier. The policy caches
/// topic and route errors by the record's destination, which is unknown until the row is replayed.
Result<bool> Publisher::condemned(const OutgoingRow& row, const RefusalBook::Verdict& verdict,
                                  Now now) {
  const Rejection& error = verdict.error;
  if (error.kind == ErrorKind::poison) {
    return poisoned(row, reason_of(error, DeadLetterReason::refused), error, now);
  }
  auto& fault = policy_.destination_failed(row.mapped.record, error, verdict.at, now.mono);
  OUTRIDER_TRY(const bool taken, destination_is_down(row, fault, now));
  if (taken) {
    refusals_.forget_verdict(row.place);
  }
  return taken;
}

Result<bool> Publisher::destination_is_down(const OutgoingRow& row,
                                            FailurePolicy::DestinationFault& fault, Now now) {
  // The key's earlier records go first, so that its dead letters are retried in their order.
  if (answers_ != nullptr && answers_->holds_key_of(row.mapped.record)) {
    return false;
  }
  ports_.mapper.discount_topic(row.mapped.record.topic);
  const DeadLetterReason reason = reason_of_destination(fault.error);
  const std::string_view key = row.mapped.event.aggregate_id;
  return follow(policy_.on_destination_fault(fault, key, can_release_keys(), now.mono), row, reason,
                fault.error, now);
}

Result<bool> Publisher::follow(const FailurePolicy::Decision& decision, const OutgoingRow& row,
                               DeadLetterReason reason, const Error& error, Now now) {
  switch (decision.action) {
    case FailurePolicy::Decision::Action::dead_letter:
      return dead_letter(row, reason, error, now);
    case FailurePolicy::Decision::Action::wait:
      return hold(row, decision.until, decision.why, now);
    case FailurePolicy::Decision::Action::stop:
      break;
  }
  ++counters_.refused;
  ports_.observer.on_row_refused(row.mapped.event, row.place.commit_lsn, error);
  return fail(error);
}

RowDetails Publisher::details_of(const OutgoingRow& row) const {
  const RowContext& context = row.transaction.context;
  RowDetails details{row.mapped.event, context.xid, context.commit_time};
  while (known_letters_.find(row.place, details.commit_time) != nullptr) {
    details.commit_time += kLetterShift;
  }
  return details;
}

/// Returns a dead letter that lacks only its record or raw row.
DeadLetter Publisher::letter_of(const RowDetails& details, const RowPlace& place,
                                DeadLetterReason reason, const Error& error) const {
  DeadLetter letter;
  letter.row = place;
  letter.xid = details.xid;
  letter.commit_time = details.commit_time;
  letter.event = details.event;
  letter.reason = reason;
  letter.code = error.code;
  letter.message = error.message;
  const bool follower = reason == DeadLetterReason::key_parked;
  letter.attempts = follower || is_topic_fault(reason) ? 0 : 1;
  // If the row's key is already parked (blocked by an earlier dead letter), store this dead letter
  // under that key too, even if key parking has since been turned off.
  if ((policy_.parks_keys() || follower) && !letter.event.aggregate_id.empty()) {
    letter.parked_key = letter.event.aggregate_id;
  }
  return letter;
}

Result<bool> Publisher::dead_letter(const OutgoingRow& row, DeadLetterReason reason,
                                    const Error& error, Now now) {
  DeadLetter letter = letter_of(details_of(row), row.place, reason, error);
  // Before parking (blocking) the key, wait for the rows in flight. If the broker rejects an
  // earlier row of this key, that row must become the key's first dead letter.
  if (letter.parked_key && reason != DeadLetterReason::key_parked &&
      may_yet_refuse(*letter.parked_key)) {
    return false;
  }
  const std::string raw_row = row.fault != nullptr ? raw_row_of(row) : std::string();
  letter.record = row.fault == nullptr ? &row.mapped.record : nullptr;
  letter.raw_row = raw_row;
  letter.skipped = skips(row.sequence);
  OUTRIDER_TRY(const bool taken, ports_.letter_writer != nullptr
                                     ? store_letter(row.sequence, letter, now)
                                     : send_letter(row, letter, now));
  if (taken) {
    holdup_.release();
    trail_.row_taken(row, now);
    count_letter(letter, row.sequence, error, now);
  }
  return taken;
}

/// A sink that knows its records' keys spares the stream the wait for another key's burst.
bool Publisher::may_yet_refuse(std::string_view aggregate_id) const {
  return answers_ != nullptr ? answers_->holds_aggregate(aggregate_id)
                             : !producer_.isolator.quiet();
}

/// Notes a dead letter that the store or the sink has taken.
void Publisher::count_letter(const DeadLetter& letter, std::uint64_t sequence, const Error& error,
                             Now now) {
  const bool follower = letter.reason == DeadLetterReason::key_parked;
  if (letter.parked_key) {
    policy_.park(*letter.parked_key, letter.row);
    retry_.parked(*letter.parked_key);
  }
  if (skip_ && skips(sequence)) {
    skip_->has_letter = true;
  } else if (!follower) {
    policy_.dead_lettered();
  }
  if (is_topic_fault(letter.reason)) {
    streak_.blame(error, letter.event.event_id, counters_.acknowledged);
  }
  streak_.add_letter(counters_.acknowledged);
  ++(follower ? counters_.followers : counters_.refused);
  ++counters_.dead_letters;
  if (ports_.journal != nullptr) {
    ports_.journal->note(sequence, EventStage::refused, letter.event,
                         letter.record != nullptr ? letter.record->topic : "", now.wall,
                         letter.reason);
  }
  trail_.refused(sequence, letter.reason);
  ports_.observer.on_dead_letter(letter.event, letter.row, letter.reason, error);
}

/// A key's letters are released in the order of their places. That of a recovered row is made up,
/// and may lie before earlier letters. So its letter is placed just before the stream, by the time
/// of the recovery's snapshot, the row's page and its index there.
Result<ProduceStatus> Publisher::write_letter(DeadLetter letter, std::uint64_t sequence, Now now) {
  if (handshake_.recovers_rows()) {
    constexpr std::uint64_t kPlacesPerPage = 1'024;
    const Lsn stream = handshake_.position();
    const auto page = static_cast<std::uint64_t>(letter.commit_time.time_since_epoch().count()) -
                      bytes_between(letter.row.commit_lsn, stream);
    letter.row = {Lsn::from_wire(stream.to_wire() - 1), page * kPlacesPerPage + letter.row.index};
  }
  return ports_.letter_writer->store(letter, sequence, now);
}

Result<bool> Publisher::store_letter(std::uint64_t sequence, const DeadLetter& letter, Now now) {
  OUTRIDER_TRY(const ProduceStatus stored, write_letter(letter, sequence, now));
  if (stored == ProduceStatus::busy) {
    return false;
  }
  const std::uint32_t size = letter.record != nullptr
                                 ? in_flight_size(*letter.record)
                                 : static_cast<std::uint32_t>(letter.raw_row.size());
  tracker_.take_row(size, AckTracker::Place::dead_letters, {0, now.mono});
  return true;
}

/// Sends to the dead-letter topic. Kafka gets the record alone, so that a rejection is unambiguous.
Result<bool> Publisher::send_letter(const OutgoingRow& row, const DeadLetter& letter, Now now) {
  if (may_yet_refuse(letter.event.aggregate_id)) {
    return false;
  }
  if (const auto why = std::exchange(letter_topic_refusal_, std::nullopt)) {
    return hold(row, now.mono + kLetterTopicPause, prefixed("dead-letter topic: ", *why), now);
  }
  const Record& record = letter_record_.make(letter, letter_topic_, now.wall);
  auto produced = produce(record, row, true, now);
  if (!produced && produced.error().kind == ErrorKind::configuration) {
    return hold(row, now.mono + kLetterTopicPause,
                prefixed("dead-letter topic: ", produced.error()), now);
  }
  if (!produced && produced.error().kind == ErrorKind::transient) {
    return fail(std::move(produced).error());
  }
  if (!produced) {
    return fail(letter_topic_failed(std::move(produced).error()));
  }
  if (*produced == ProduceStatus::busy) {
    return false;
  }
  tracker_.take_row(in_flight_size(record), AckTracker::Place::sink, hand_over(record, now));
  producer_.isolator.sent(row.sequence, Sent::as_dead_letter);
  return true;
}

Error Publisher::letter_topic_failed(Error error) const {
  const char* setting = words_of(sink_kind_).size_setting;
  error.kind = ErrorKind::fatal;
  error.message = "a dead letter cannot be kept, and nothing is dropped: " + error.message;
  error.hint = "make room in topic \"" + letter_topic_ + "\"" +
               (setting != nullptr ? std::string(" (") + setting + ")" : "") +
               ", or keep dead letters in the table (empty dead_letters.topic)";
  return error;
}

void Publisher::accepted(const Accepted& report) {
  const std::uint64_t sequence = report.sequence;
  if (ports_.journal != nullptr) ports_.journal->accepted(sequence, report.place);
  trail_.accepted(sequence, report.place);
  in_broker_log(sequence);
  if (!is_retry(sequence)) {
    tracker_.accepted(sequence);
  }
}

void Publisher::delivered(const Delivered& report, Now now) {
  const std::uint64_t sequence = report.sequence;
  if (ports_.journal != nullptr) ports_.journal->settled(sequence, report.place, now.wall);
  trail_.settled(sequence, report.place, now);
  if (transactions_ == nullptr) {
    in_broker_log(sequence);
  }
  if (is_retry(sequence)) {
    const StoredLetter& letter = retry_.letter_of(sequence);
    ports_.observer.on_retried(letter.number, letter.event_id, nullptr);
    policy_.destination_works(retry_.record_of(letter));
    streak_.end();
    retry_.delivered(sequence, *ports_.letter_reader, now);
    return;
  }
  tracker_.acknowledge(sequence);
  if (limits_only_streaks_) policy_.forget_dead_letters();
  const bool letter = producer_.isolator.delivered(sequence);
  ++(letter ? counters_.letters_acknowledged : counters_.acknowledged);
}

void Publisher::in_broker_log(std::uint64_t sequence) {
  if (sequence == holdup_.sequence()) {
    end_holdup();
  }
  if (producer_.isolator.accepted(sequence) == Sent::in_batch) {
    return;
  }
  if (!is_retry(sequence) && tracker_.under_way(sequence, AckTracker::Place::sink)) {
    refusals_.acquit(tracker_.place_of(sequence));
    policy_.reset_backoff();
  }
}

Result<> Publisher::refused(Refused refused, Now now) {
  const Sent how = producer_.isolator.refused(refused.sequence);
  if (is_retry(refused.sequence) && how == Sent::in_batch) {
    retry_.suspect(refused.sequence);
    return {};
  }
  if (is_retry(refused.sequence)) {
    trail_.retry_failed(refused.sequence, reason_of_refusal(refused.error), now);
    retry_.stop_at(refused.sequence, *ports_.letter_reader, now);
    retry_rejected(refused.error, now);
    return {};
  }
  const RowPlace place = tracker_.place_of(refused.sequence);
  refusals_.suspect(place);
  if (how == Sent::in_batch && !refused.named) {
    return {};
  }
  if (how == Sent::as_dead_letter && refused.error.kind == ErrorKind::configuration) {
    // The dead-letter topic rejected the record. Keep the error, so that the relay pauses before it
    // sends the dead letter again.
    letter_topic_refusal_ = std::move(refused.error);
    return {};
  }
  if (how == Sent::as_dead_letter) {
    return fail(letter_topic_failed(std::move(refused.error)));
  }
  counters_.topic_faults += refused.error.kind == ErrorKind::configuration ? 1 : 0;
  refusals_.condemn(place, std::move(refused.error), now.mono);
  return {};
}

Result<> Publisher::answer_refusals(Now now) {
  std::deque<TurnedDown>& queue = producer_.turned_down;
  while (!queue.empty()) {
    const bool follower = producer_.followers > 0;
    // An answer inserts followers at the front, which leaves no reference into the queue valid.
    TurnedDown report = std::move(queue.front());
    queue.pop_front();
    OUTRIDER_TRY(const bool answered, follower ? dead_letter(report, DeadLetterReason::key_parked,
                                                             follows_parked_key(), now)
                                               : answer(report, now));
    if (!answered) {
      queue.push_front(std::move(report));
      break;
    }
    producer_.followers -= follower ? 1 : 0;
  }
  if (skip_ && !skip_->has_letter && tracker_.awaits(skip_->sequence)) {
    answers_->recall(skip_->sequence);
  }
  return {};
}

/// Applies the failure policy to a record that the sink has given back. Returns false if that has
/// to wait. A policy that holds or stops the whole stream halts the sink; the row is then replayed.
Result<bool> Publisher::answer(const TurnedDown& report, Now now) {
  const Rejection& error = report.error;
  if (is_retry(report.sequence)) {
    retry_turned_down(report, now);
    return true;
  }
  if (skip_ && skips(report.sequence)) {
    return dead_letter(TurnedDown{report.sequence, {skip_->why}, report.message},
                       DeadLetterReason::refused, skip_->why, now);
  }
  const bool poison = error.kind == ErrorKind::poison;
  if (!policy_.dead_letters(error.kind) || letter_topic_refusal_) {
    answers_->halt(report.sequence);
    return true;
  }
  const std::string_view key = report.message->row.event.aggregate_id;
  const auto decision = policy_.to_dead_letters(key, error, can_release_keys(), now.mono);
  if (decision.action == FailurePolicy::Decision::Action::wait) {
    // The record is sent again instead of kept: the cause of so many refusals may be mended.
    answers_->try_again(report.sequence, decision.why, now);
    return true;
  }
  OUTRIDER_TRY(const bool answered, dead_letter(report, reason_of_refusal(error), error, now));
  if (answered && !poison) {
    ++counters_.topic_faults;
    ports_.mapper.discount_topic(report.message->record.topic);
  }
  return answered;
}

Result<bool> Publisher::dead_letter(const TurnedDown& report, DeadLetterReason reason,
                                    const Error& error, Now now) {
  const std::uint64_t sequence = report.sequence;
  const bool follower = reason == DeadLetterReason::key_parked;
  const std::string message = follower ? error.message : with_answer(report.error);
  DeadLetter letter = letter_of(report.message->row, tracker_.place_of(sequence), reason, error);
  letter.record = &report.message->record;
  letter.message = message;
  letter.skipped = skips(sequence);
  if (ports_.letter_writer == nullptr) {
    // The topic gets one dead letter at a time, so that the parts of two never interleave.
    const PoisonIsolator& isolator = producer_.isolator;
    if (isolator.one_alone() && !isolator.is_alone(sequence)) return false;
    const ProduceResult replaced =
        answers_->replace(sequence, letter_record_.make(letter, letter_topic_, now.wall), now);
    if (!replaced) answers_->halt(sequence);
    if (replaced != ProduceStatus::accepted) return !replaced;
    producer_.isolator.accepted(sequence);
    producer_.isolator.sent(sequence, Sent::as_dead_letter);
    count_letter(letter, sequence, error, now);
    return true;
  }
  OUTRIDER_TRY(const ProduceStatus stored, write_letter(letter, sequence, now));
  if (stored == ProduceStatus::busy) return false;
  producer_.isolator.accepted(sequence);
  tracker_.move_to_dead_letters(sequence);
  count_letter(letter, sequence, error, now);
  if (follower) return true;
  if (letter.parked_key) {
    const std::vector<TurnedDown> followers = answers_->take_followers(sequence);
    producer_.turned_down.insert(producer_.turned_down.begin(), followers.begin(), followers.end());
    producer_.followers = followers.size();
  }
  // After a crash a row without a dead letter is sent again, so its successors wait for the letter.
  // A key that keeps failing does not, or it would advance at the pace of the database's commits.
  if (report.blame == Blame::key) {
    answers_->drop(sequence, now);
  } else {
    producer_.held_for_letter.push_back(sequence);
  }
  return true;
}

void Publisher::restart_sink(Now now) {
  producer_ = PerProducer{};
  if (ports_.letter_reader != nullptr) retry_.lost(*ports_.letter_reader, now);
  ports_.sink.restart(now);
  tracker_.producer_lost();
  if (ports_.journal != nullptr) ports_.journal->producer_lost();
  trail_.producer_lost();
}

void Publisher::stream_joined(const StreamHandshake::Joined& joined, Now now) {
  if (ports_.journal != nullptr) {
    const auto awaits = [this](std::uint64_t sequence) { return tracker_.awaits(sequence); };
    ports_.journal->rejoined(awaits, joined.settled > 0, now.wall);
    if (joined.first && handshake_.start().after_standby) ports_.journal->took_over(now.wall);
  }
  trail_.rejoined(tracker_, joined.settled > 0, now);
  producer_.marked = joined.resumed.value_or(producer_.marked);
  counters_.acknowledged += joined.settled;
  if (ports_.letter_writer == nullptr) {
    return;
  }
  const StreamStart& start = handshake_.start();
  const Lsn end = start.server_wal_end;
  // After a start, a takeover or a reconnect that rereads rows as new, some rows may already have a
  // dead letter. Load the stored dead letters so that those rows can be skipped.
  if (ports_.letter_reader != nullptr && ports_.letter_reader->names_rows() &&
      (joined.first || ports_.source.traits().begins_anew)) {
    known_letters_.read(start.slot_confirmed_lsn, end.is_valid() ? end : Lsn::max());
  }
  if (!joined.first) {
    return;
  }
  for (const ParkedKey& parked : ports_.letter_writer->parked_keys()) {
    // A key parked at an LSN beyond the WAL's end comes from another WAL history, as after a
    // restore. Treat its dead letter as older than all current rows, so that the key stays parked.
    const bool ahead = end.is_valid() && parked.first.commit_lsn >= end;
    // Recovered rows are later than the letters before the gap, although their LSNs may be lower.
    const bool before_gap =
        handshake_.recovers_rows() && parked.first.commit_lsn < handshake_.position();
    policy_.restore_parked(parked.key, ahead || before_gap ? RowPlace{} : parked.first);
  }
}

void Publisher::poll_store(Now now) {
  std::uint64_t sequence = 0;
  while (ports_.letter_writer->next_stored(sequence)) {
    if (tracker_.under_way(sequence, AckTracker::Place::dead_letters)) {
      tracker_.acknowledge(sequence);
      if (ports_.journal != nullptr) ports_.journal->settled(sequence, {}, now.wall);
      trail_.settled(sequence, {}, now);
    }
  }
  std::erase_if(producer_.held_for_letter, [&](std::uint64_t held) {
    if (tracker_.under_way(held, AckTracker::Place::dead_letters)) return false;
    answers_->drop(held, now);
    return true;
  });
  read_known_letters(now);
  if (ports_.letter_writer->takes_over_keys()) {
    policy_.release_all();
  }
}

/// Continues loading stored dead letters. The reader runs one fetch at a time, so loading pauses
/// while a dead-letter retry is using it.
void Publisher::read_known_letters(Now now) {
  if (ports_.letter_reader != nullptr && !retry_.reading()) {
    known_letters_.drive(*ports_.letter_reader, tracker_.flushed_lsn(), now);
  }
}

/// True if this replayed row already has a stored dead letter, as after a crash. Both position and
/// content must match, because row positions shift when the set of outbox tables changes.
bool Publisher::has_letter(const OutgoingRow& row) const {
  const auto is_own = [&](const KnownLetters::Letter& letter) {
    return letter.content == (letter.mapped ? KnownLetters::digest(row.mapped.event.event_id)
                                            : KnownLetters::digest(raw_row_of(row)));
  };
  // A non-transactional message has no commit time that could tell the letters of its place apart.
  if (row.transaction.lone != OpenTransaction::Lone::no) {
    return std::ranges::any_of(known_letters_.all_at(row.place), is_own);
  }
  for (WallTime time = row.transaction.context.commit_time;; time += kLetterShift) {
    const auto* letter = known_letters_.find(row.place, time);
    if (letter == nullptr || is_own(*letter)) {
      return letter != nullptr;
    }
  }
}

/// True if dead letters may be retried now. The flushed LSN must be past the rows of all dead
/// letters, or a replay would resend a row after its dead letter is removed. Retries also must not
/// overtake rows replayed after a sink restart, unless a blocked row may be waiting for the retry.
bool Publisher::retry_may_begin() const {
  const bool rewound = tracker_.lost_records() > 0 && !holdup_.row_waits();
  return handshake_.ready() && ports_.checkpoints.is_signed() && !rewound &&
         handshake_.vouches_for_flushed() && known_letters_.passed(tracker_.flushed_lsn());
}

/// True if a dead-letter retry must wait for the open PostgreSQL transaction to end, as
/// exactly-once mode requires. A transaction that was interrupted by a reconnect counts as open,
/// because its rows keep a Kafka transaction open.
bool Publisher::retry_awaits_commit() const {
  return transactions_ != nullptr && (tracker_.in_transaction() || tracker_.has_partial());
}

/// True in exactly-once mode while a resent dead letter has yet to be removed from the store. Only
/// the current checkpoint records the resend, so no new checkpoint may be written until then.
bool Publisher::retry_unresolved() const {
  return transactions_ != nullptr && ports_.letter_reader != nullptr &&
         ports_.letter_reader->unresolved() > 0;
}

bool Publisher::rows_wait_for_retry() const {
  return retry_has_turn_ || retry_unresolved() ||
         ((retry_is_next_ || retry_.holds_rows()) && retry_may_begin() && !retry_awaits_commit());
}

/// True if the letter would overtake a row that has to be sent again.
bool Publisher::follows_lost_row(const StoredLetter& letter) const {
  return tracker_.lost_records() > 0 && tracker_.front()->row < letter.row;
}

bool Publisher::serve_retry(bool stopping, bool row_is_held, Now now) {
  retry_has_turn_ = retry_is_next_ = false;
  if (ports_.letter_reader == nullptr) {
    return false;
  }
  const bool may_begin = !stopping && retry_may_begin();
  retry_.let_rows_catch_up(row_is_held || ports_.source.has_buffered(), now);
  retry_.drive(*ports_.letter_reader, may_begin, now);
  // Unblock the parked keys whose dead letters the retry has cleared, before more rows with those
  // keys are dead-lettered.
  while (auto key = retry_.take_released_key()) {
    policy_.release(*key);
  }
  if (retry_unresolved()) {
    retry_has_turn_ = true;
    return false;
  }
  if (!may_begin || !retry_.wants_turn(now) || producer_.isolator.isolating()) {
    return false;
  }
  if (follows_lost_row(retry_.letter())) {
    retry_.give_up(
        {ErrorKind::transient, "earlier rows are still waiting: " + describe(holdup_.trouble()),
         "run the command again when they are published", ""},
        now);
    return false;
  }
  // A dead-letter retry gets its own Kafka transaction, so that it never commits or aborts with
  // streamed rows. It may interrupt a PostgreSQL transaction only if a row is blocked and nothing
  // is in flight: the row may have hit the limit on parked keys, and the retry may free a key.
  const bool idle = tracker_.in_flight_records() == 0;
  retry_has_turn_ = !retry_awaits_commit() || (row_is_held && idle);
  retry_is_next_ = !retry_has_turn_;
  // A sink that names the record that it refuses needs no pause in the rows for that.
  const bool alone = answers_ == nullptr && retry_.goes_alone();
  if (transactions_ != nullptr) {
    return retry_has_turn_ && idle && producer_.isolator.quiet() && send_retries(alone, now);
  }
  const bool may_send = alone ? producer_.isolator.quiet() : !producer_.isolator.one_alone();
  if (may_send && send_retries(alone, now)) retry_has_turn_ = alone;
  return false;
}

/// Sends the letter at hand and those that may go with it. Returns false if none was taken.
bool Publisher::send_retries(bool alone, Now now) {
  const Record& first = retry_.record();
  const ProduceResult produced = send_retry(first, alone ? Sent::alone : Sent::in_batch, now);
  if (!produced) retry_rejected(produced.error(), now);
  if (produced != ProduceStatus::accepted) return false;
  // A letter that is not taken here begins the next batch, where its rejection is handled.
  while (const std::optional<Record> next = retry_.next_record()) {
    // Other sinks than Kafka get one send's worth, so that a stop need not wait for more.
    const bool fits =
        answers_ == nullptr || answers_->shares_send(first, *next, retry_.batch_size() + 1);
    if (!fits || follows_lost_row(retry_.next_letter()) ||
        send_retry(*next, Sent::in_batch, now) != ProduceStatus::accepted) {
      break;
    }
  }
  return true;
}

ProduceResult Publisher::send_retry(const Record& record, Sent how, Now now) {
  const StoredLetter& letter = retry_.next_letter();
  const std::uint64_t sequence = retry_.next_sequence();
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
  producer_.isolator.sent(sequence, how);
  retry_.sent();
  trail_.retry_taken(sequence, letter.event_id, record, now);
  if (ports_.journal != nullptr) {
    ports_.journal->note(sequence, EventStage::sent, details.event, record.topic, now.wall);
  }
  return produced;
}

void Publisher::retry_turned_down(const TurnedDown& report, Now now) {
  std::vector<TurnedDown> unsent = answers_->take_followers(report.sequence);
  answers_->drop(report.sequence, now);
  unsent.push_back(report);
  trail_.retry_failed(report.sequence, reason_of_refusal(report.error), now);
  for (const TurnedDown& each : unsent) {
    producer_.isolator.accepted(each.sequence);
    trail_.forget(each.sequence);
    // The journal forgets the attempt, so that the event shows as a dead letter again.
    EventJournal* const journal = ports_.journal;
    if (journal != nullptr) journal->note(each.sequence, EventStage::none, {}, {}, now.wall);
  }
  retry_.stop_at(report.sequence, *ports_.letter_reader, now);
  retry_rejected(report.error, now, report.blame);
}

void Publisher::retry_rejected(const Rejection& error, Now now, Blame blame) {
  const StoredLetter& letter = retry_.letter();
  if (error.kind == ErrorKind::poison) {
    ports_.observer.on_retried(letter.number, letter.event_id, &error);
    Error stored = error;
    stored.message = with_answer(error);
    retry_.refused(*ports_.letter_reader, stored, blame != Blame::unproven, now);
    return;
  }
  if (error.kind == ErrorKind::configuration) {
    ports_.mapper.discount_topic(retry_.record().topic);
    streak_.blame(error, letter.event_id, counters_.acknowledged);
  }
  retry_.give_up(error, now, error.scope);
}

void Publisher::mark_retry(Now now) {
  ResumePoint point = producer_.marked;
  point.lsn = std::max(point.lsn, tracker_.flushed_lsn());
  retry_.name_batch(point);
  point.history = handshake_.mark_of(point);
  transactions_->mark(handshake_.written(point), true, now);
}

std::optional<MonoTime> Publisher::retry_deadline(Now now) const {
  if (ports_.letter_reader == nullptr || !retry_may_begin()) {
    return std::nullopt;
  }
  // A due retry that waits for a delivery report or a commit needs no timer: both wake the loop.
  const bool waits = retry_.wants_turn(now) &&
                     (retry_has_turn_ || producer_.isolator.isolating() || retry_awaits_commit());
  return earliest(waits ? std::nullopt : retry_.deadline(), retry_.hold_deadline());
}

}  // namespace outrider
