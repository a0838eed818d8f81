#include "core/relay/dead_letterer.h"

#include <algorithm>
#include <chrono>
#include <variant>

#include "base/text.h"
#include "core/relay/letter_reasons.h"
#include "core/relay/recent_events.h"
#include "core/route/raw_row.h"

namespace outrider {
namespace {

constexpr std::chrono::milliseconds kLetterTopicPause{1'000};
/// The store drops a dead letter as a duplicate if another has the same position and commit time,
/// so this step is added to the time of a different row that collides. Rows can collide because
/// their indexes within a transaction shift when the set of outbox tables changes.
constexpr std::chrono::microseconds kLetterShift{1};
/// The place of a row that was read from its table is made of a time, with room for a page of rows.
constexpr std::uint64_t kPlacesPerPage = 1'024;
/// A missed row's letter is stored under this sequence, which no row of the stream has.
constexpr std::uint64_t kMissedSequence = ~std::uint64_t{0};

Error follows_parked_key() {
  return {ErrorKind::poison, "an earlier event of the key is parked", {}, {}};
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

}  // namespace

DeadLetterer::DeadLetterer(const RelayOptions& options, const RelayPorts& ports,
                           AckTracker& tracker, const StreamHandshake& handshake,
                           RelayCounters& counters, Outlet& outlet, LetterBook& book,
                           DeadLetterRetry& retry)
    : ports_(ports),
      answers_(ports.sink.refusals()),
      config_(options.dead_letters),
      sink_kind_(options.slot.sink),
      tracker_(tracker),
      handshake_(handshake),
      counters_(counters),
      outlet_(outlet),
      book_(book),
      retry_(retry) {}

void DeadLetterer::stream_joined(const StreamHandshake::Joined& joined) {
  if (ports_.letter_writer == nullptr) {
    return;
  }
  const StreamStart& start = handshake_.start();
  const Lsn end = start.server_wal_end.is_valid() ? start.server_wal_end : Lsn::max();
  // After a start, a takeover or a reconnect that rereads rows as new, some rows may already have a
  // dead letter. Load the stored dead letters so that those rows can be skipped.
  if (book_.has_table && (joined.first || ports_.source.traits().begins_anew)) {
    book_.known.read(start.slot_confirmed_lsn, end);
  }
  if (!joined.first) {
    return;
  }
  // A letter beyond the WAL's end comes from another WAL history, as after a restore. And recovered
  // rows are later than the letters before the gap, although their LSNs may be lower.
  book_.loader.load(ports_.letter_writer->parked_keys(),
                    handshake_.recovers_rows() ? handshake_.position() : Lsn(), end);
}

void DeadLetterer::poll_store(Now now) {
  std::uint64_t sequence = 0;
  while (ports_.letter_writer->next_stored(sequence)) {
    missed_.stored += sequence == kMissedSequence ? 1 : 0;
    if (tracker_.under_way(sequence, AckTracker::Place::dead_letters)) {
      tracker_.acknowledge(sequence);
      if (ports_.journal != nullptr) ports_.journal->settled(sequence, {}, now.wall);
      outlet_.trail().settled(sequence, {}, now);
    }
  }
  std::erase_if(given_back_.held_for_letter, [&](std::uint64_t held) {
    if (tracker_.under_way(held, AckTracker::Place::dead_letters)) return false;
    answers_->drop(held, now);
    return true;
  });
  read_known_letters(now);
  if (ports_.letter_writer->takes_over_keys()) {
    book_.lanes.free_all();
  }
}

/// Continues loading stored dead letters. The reader runs one fetch at a time, so loading pauses
/// while a dead-letter retry is using it.
void DeadLetterer::read_known_letters(Now now) {
  if (ports_.letter_reader == nullptr || retry_.reading()) return;
  if (book_.loader.is_loading()) book_.loader.drive(*ports_.letter_reader, now);
  if (!book_.loader.is_loading()) {
    book_.known.drive(*ports_.letter_reader, tracker_.flushed_lsn(), now);
  }
}

/// True if this replayed row already has a stored dead letter, as after a crash. Both position and
/// content must match, because row positions shift when the set of outbox tables changes.
bool DeadLetterer::has_letter(const OutgoingRow& row) const {
  const auto is_own = [&](const KnownLetters::Letter& letter) {
    return letter.content == (letter.mapped ? KnownLetters::digest(row.mapped.event.event_id)
                                            : KnownLetters::digest(raw_row_of(row)));
  };
  // A non-transactional message has no commit time that could tell the letters of its place apart.
  if (row.transaction.lone != OpenTransaction::Lone::no) {
    return std::ranges::any_of(book_.known.all_at(row.place), is_own);
  }
  for (WallTime time = row.transaction.context.commit_time;; time += kLetterShift) {
    const auto* letter = book_.known.find(row.place, time);
    if (letter == nullptr || is_own(*letter)) {
      return letter != nullptr;
    }
  }
}

RowDetails DeadLetterer::details_of(const OutgoingRow& row) const {
  const RowContext& context = row.transaction.context;
  RowDetails details{row.mapped.event, context.xid, context.commit_time, row.place};
  details.is_late = answers_ != nullptr && ports_.source.row_is_late();
  while (book_.known.find(row.place, details.commit_time) != nullptr) {
    details.commit_time += kLetterShift;
  }
  return details;
}

Result<bool> DeadLetterer::skipped(const OutgoingRow& row, Now now) {
  return dead_letter(row, DeadLetterReason::refused, skip_->why, now);
}

Result<bool> DeadLetterer::behind_parked_key(const OutgoingRow& row, Now now) {
  // A row with a fault of its own does not just wait. A polled one is looked at in its turn.
  if (row.fault != nullptr && book_.has_table) {
    return dead_letter(row, reason_of_fault(row), *row.fault, now);
  }
  return dead_letter(row, DeadLetterReason::key_parked, follows_parked_key(), now);
}

/// True if an operator can unblock parked keys now by retrying their dead letters. Retries wait
/// until the flushed LSN is past every dead-lettered row, so that no such row is replayed too.
bool DeadLetterer::can_release_keys() const { return book_.known.passed(tracker_.flushed_lsn()); }

Result<bool> DeadLetterer::poisoned(const OutgoingRow& row, DeadLetterReason reason,
                                    const Error& error, Now now) {
  const std::string_view key = row.mapped.event.aggregate_id;
  return follow(book_.policy.on_poison(key, error, can_release_keys(), now.mono), row, reason,
                error, now);
}

/// Applies the failure policy to a replayed row that the broker rejected earlier. The policy caches
/// topic and route errors by the record's destination, which is unknown until the row is replayed.
Result<bool> DeadLetterer::condemned(const OutgoingRow& row, const RefusalBook::Verdict& verdict,
                                     Now now) {
  const Rejection& error = verdict.error;
  if (error.kind == ErrorKind::poison) {
    return poisoned(row, reason_of(error, DeadLetterReason::refused), error, now);
  }
  auto& fault = book_.policy.destination_failed(row.mapped.record, error, verdict.at, now.mono);
  OUTRIDER_TRY(const bool taken, destination_is_down(row, fault, now));
  if (taken) {
    outlet_.refusals().forget_verdict(row.place);
  }
  return taken;
}

Result<bool> DeadLetterer::destination_is_down(const OutgoingRow& row,
                                               FailurePolicy::DestinationFault& fault, Now now) {
  // The key's earlier records go first, so that its dead letters are retried in their order.
  if (answers_ != nullptr && answers_->holds_key_of(row.mapped.record)) {
    return false;
  }
  ports_.mapper.discount_topic(row.mapped.record.topic);
  const DeadLetterReason reason = reason_of_destination(fault.error);
  const std::string_view key = row.mapped.event.aggregate_id;
  return follow(book_.policy.on_destination_fault(fault, key, can_release_keys(), now.mono), row,
                reason, fault.error, now);
}

Result<bool> DeadLetterer::follow(const FailurePolicy::Decision& decision, const OutgoingRow& row,
                                  DeadLetterReason reason, const Error& error, Now now) {
  switch (decision.action) {
    case FailurePolicy::Decision::Action::dead_letter:
      return dead_letter(row, reason, error, now);
    case FailurePolicy::Decision::Action::wait:
      return outlet_.hold(row, decision.until, decision.why, now);
    case FailurePolicy::Decision::Action::stop:
      break;
  }
  ++counters_.refused;
  ports_.observer.on_row_refused(row.mapped.event, row.place.commit_lsn, error);
  return fail(error);
}

/// Returns a dead letter that lacks only its record or raw row.
DeadLetterer::Draft DeadLetterer::draft_of(const RowDetails& details, const RowPlace& place,
                                           std::string_view topic, DeadLetterReason reason,
                                           const Error& error) const {
  Draft draft;
  DeadLetter& letter = draft.letter;
  letter.row = place;
  letter.xid = details.xid;
  letter.commit_time = details.commit_time;
  letter.event = details.event;
  letter.reason = reason;
  letter.code = error.code;
  letter.message = error.message;
  letter.attempts = only_waits(reason) || is_topic_fault(reason) ? 0 : 1;
  const std::string_view key = letter.event.aggregate_id;
  draft.topic = topic;
  draft.follows =
      reason == DeadLetterReason::key_parked || book_.lanes.holds_back(key, topic, place);
  // A follower stays in its lane, even if parking has since been turned off.
  if ((book_.policy.parks_keys() || draft.follows) && !key.empty()) letter.parked_key = key;
  // The lane of a follower is new only if it was freed a moment ago.
  if (!draft.follows && !is_topic_fault(reason)) draft.wait = parked_retry_delay(config_, 1);
  return draft;
}

Result<bool> DeadLetterer::dead_letter(const OutgoingRow& row, DeadLetterReason reason,
                                       const Error& error, Now now) {
  Draft draft = draft_of(details_of(row), row.place, row.mapped.record.topic, reason, error);
  DeadLetter& letter = draft.letter;
  // Before parking (blocking) the key, wait for the rows in flight. If the broker rejects an
  // earlier row of this key, that row must become the key's first dead letter.
  if (letter.parked_key && !draft.follows &&
      may_yet_refuse(*letter.parked_key, book_.lanes.lane_of({}, draft.topic).topic)) {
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
    outlet_.holdup().release();
    outlet_.trail().row_taken(row, now);
    count_letter(draft, row.sequence, error, now);
  }
  return taken;
}

/// A sink that knows its records' keys spares the stream the wait for another key's burst. An empty
/// `topic` stands for all topics.
bool DeadLetterer::may_yet_refuse(std::string_view aggregate_id, std::string_view topic) const {
  if (answers_ != nullptr) return answers_->holds_aggregate(aggregate_id);
  return topic.empty() ? !outlet_.isolator().quiet() : !outlet_.is_quiet_for(topic);
}

/// Notes a dead letter that the store or the sink has taken.
void DeadLetterer::count_letter(const Draft& draft, std::uint64_t sequence, const Error& error,
                                Now now) {
  const DeadLetter& letter = draft.letter;
  std::optional<Lane> lane;
  if (letter.parked_key && ports_.foreign_lanes == nullptr) {
    lane = book_.lanes.lane_of(*letter.parked_key, draft.topic);
    book_.lanes.park(*lane, letter.row, letter.record != nullptr, now.mono + draft.wait);
  }
  retry_.letter_stored(lane, now);
  if (skip_ && skips(sequence)) {
    skip_->has_letter = true;
  } else if (!draft.follows && !only_waits(letter.reason)) {
    book_.policy.dead_lettered();
  }
  if (is_topic_fault(letter.reason)) {
    book_.streak.blame(error, letter.event.event_id, counters_.acknowledged);
  }
  book_.streak.add_letter(counters_.acknowledged);
  ++(only_waits(letter.reason) ? counters_.followers : counters_.refused);
  ++counters_.dead_letters;
  if (ports_.journal != nullptr) {
    ports_.journal->note(sequence, EventStage::refused, letter.event,
                         letter.record != nullptr ? letter.record->topic : "", now.wall,
                         letter.reason);
  }
  outlet_.trail().refused(sequence, letter.reason);
  ports_.observer.on_dead_letter(letter.event, letter.row, letter.reason, error);
}

/// A key's letters are released in the order of their places. That of a recovered row is made up,
/// and may lie before earlier letters. So its letter is placed just before the stream, by the time
/// of the recovery's snapshot, the row's page and its index there.
Result<ProduceStatus> DeadLetterer::write_letter(DeadLetter letter, std::uint64_t sequence,
                                                 Now now) {
  if (handshake_.recovers_rows()) {
    const Lsn stream = handshake_.position();
    const auto page = static_cast<std::uint64_t>(letter.commit_time.time_since_epoch().count()) -
                      bytes_between(letter.row.commit_lsn, stream);
    letter.row = {Lsn::from_wire(stream.to_wire() - 1), page * kPlacesPerPage + letter.row.index};
  }
  return ports_.letter_writer->store(letter, sequence, now);
}

/// The row is older than every transaction that is still open, so it is placed just before those.
Result<std::optional<std::uint64_t>> DeadLetterer::store_missed(DeadLetter letter, Now now) {
  const auto read_at = static_cast<std::uint64_t>(letter.commit_time.time_since_epoch().count());
  missed_.last_index = std::max(missed_.last_index + 1, read_at * kPlacesPerPage);
  letter.row = {Lsn::from_wire(tracker_.flushed_lsn().to_wire() - 1), missed_.last_index};
  OUTRIDER_TRY(const ProduceStatus stored,
               ports_.letter_writer->store(letter, kMissedSequence, now));
  if (stored == ProduceStatus::busy) return std::optional<std::uint64_t>();
  const Lane lane = book_.lanes.lane_of(letter.event.aggregate_id, letter.record->topic);
  book_.lanes.park(lane, letter.row, true, now.mono);
  retry_.letter_stored(lane, now);
  ++counters_.followers;
  ++counters_.dead_letters;
  return std::optional(++missed_.taken);
}

Result<bool> DeadLetterer::store_letter(std::uint64_t sequence, const DeadLetter& letter, Now now) {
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
Result<bool> DeadLetterer::send_letter(const OutgoingRow& row, const DeadLetter& letter, Now now) {
  if (may_yet_refuse(letter.event.aggregate_id, config_.topic)) {
    return false;
  }
  if (const auto why = std::exchange(letter_topic_refusal_, std::nullopt)) {
    return outlet_.hold(row, now.mono + kLetterTopicPause, prefixed("dead-letter topic: ", *why),
                        now);
  }
  const Record& record = letter_record_.make(letter, config_.topic, now.wall);
  auto produced = outlet_.produce(record, row, details_of(row), true, now);
  if (!produced && produced.error().kind == ErrorKind::configuration) {
    return outlet_.hold(row, now.mono + kLetterTopicPause,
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
  tracker_.take_row(in_flight_size(record), AckTracker::Place::sink,
                    outlet_.hand_over(record, now));
  outlet_.isolator().sent(row.sequence, PoisonIsolator::Sent::as_dead_letter);
  return true;
}

Result<> DeadLetterer::letter_refused(Rejection error) {
  if (error.kind != ErrorKind::configuration) return fail(letter_topic_failed(std::move(error)));
  // Keep the error, so that the relay pauses before it sends the dead letter again.
  letter_topic_refusal_ = std::move(error);
  return {};
}

Error DeadLetterer::letter_topic_failed(Error error) const {
  const char* setting = words_of(sink_kind_).size_setting;
  error.kind = ErrorKind::fatal;
  error.message = "a dead letter cannot be kept, and nothing is dropped: " + error.message;
  error.hint = "make room in topic \"" + config_.topic + "\"" +
               (setting != nullptr ? std::string(" (") + setting + ")" : "") +
               ", or keep dead letters in the table (empty dead_letters.topic)";
  return error;
}

Result<> DeadLetterer::answer_refusals(Now now) {
  std::deque<TurnedDown>& queue = given_back_.queue;
  while (!queue.empty()) {
    const bool follower = given_back_.followers > 0;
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
    given_back_.followers -= follower ? 1 : 0;
  }
  if (skip_ && !skip_->has_letter && tracker_.awaits(skip_->sequence)) {
    answers_->recall(skip_->sequence);
  }
  return {};
}

/// Applies the failure policy to a record that the sink has given back. Returns false if that has
/// to wait. A policy that holds or stops the whole stream halts the sink; the row is then replayed.
Result<bool> DeadLetterer::answer(const TurnedDown& report, Now now) {
  const Rejection& error = report.error;
  if (DeadLetterRetry::owns(report.sequence)) {
    retry_.turned_down(report, now);
    return true;
  }
  if (skip_ && skips(report.sequence)) {
    return dead_letter(TurnedDown{report.sequence, {skip_->why}, report.message},
                       DeadLetterReason::refused, skip_->why, now);
  }
  if (report.blame == Blame::postponed) {
    if (book_.policy.parking_room() > 0) {
      return dead_letter(report, DeadLetterReason::postponed, error, now);
    }
    answers_->try_again(report.sequence, error, now);
    return true;
  }
  const bool poison = error.kind == ErrorKind::poison;
  if (!book_.policy.dead_letters(error.kind) || letter_topic_refusal_) {
    answers_->halt(report.sequence);
    return true;
  }
  const std::string_view key = report.message->row.event.aggregate_id;
  const auto decision = book_.policy.to_dead_letters(key, error, can_release_keys(), now.mono);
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

Result<bool> DeadLetterer::dead_letter(const TurnedDown& report, DeadLetterReason reason,
                                       const Error& error, Now now) {
  const std::uint64_t sequence = report.sequence;
  const bool follower = reason == DeadLetterReason::key_parked;
  const std::string message = follower ? error.message : with_answer(report.error);
  Draft draft = draft_of(report.message->row, tracker_.place_of(sequence),
                         report.message->record.topic, reason, error);
  DeadLetter& letter = draft.letter;
  // An event that only waits has to come again, so without a key it gets a lane of its own.
  std::string own_lane;
  if (reason == DeadLetterReason::postponed) {
    own_lane = "(event " + std::string(letter.event.event_id) + ")";
    letter.parked_key = letter.parked_key.value_or(own_lane);
    if (report.delay.count() > 0) draft.wait = report.delay;
  }
  letter.record = &report.message->record;
  letter.message = message;
  letter.skipped = skips(sequence);
  if (ports_.letter_writer == nullptr) {
    // The topic gets one dead letter at a time, so that the parts of two never interleave.
    const PoisonIsolator& isolator = outlet_.isolator();
    if (isolator.one_alone() && !isolator.is_alone(sequence)) return false;
    const ProduceResult replaced =
        answers_->replace(sequence, letter_record_.make(letter, config_.topic, now.wall), now);
    if (!replaced) answers_->halt(sequence);
    if (replaced != ProduceStatus::accepted) return !replaced;
    outlet_.isolator().accepted(sequence);
    outlet_.isolator().sent(sequence, PoisonIsolator::Sent::as_dead_letter);
    count_letter(draft, sequence, error, now);
    return true;
  }
  OUTRIDER_TRY(const ProduceStatus stored, write_letter(letter, sequence, now));
  if (stored == ProduceStatus::busy) return false;
  outlet_.isolator().accepted(sequence);
  tracker_.move_to_dead_letters(sequence);
  count_letter(draft, sequence, error, now);
  if (follower) return true;
  if (letter.parked_key) {
    const std::vector<TurnedDown> followers = answers_->take_followers(sequence);
    given_back_.queue.insert(given_back_.queue.begin(), followers.begin(), followers.end());
    given_back_.followers = followers.size();
  }
  // After a crash a row without a dead letter is sent again, so its successors wait for the letter.
  // A key that keeps failing does not, or it would advance at the pace of the database's commits.
  if (report.blame == Blame::key) {
    answers_->drop(sequence, now);
  } else {
    given_back_.held_for_letter.push_back(sequence);
  }
  return true;
}

bool DeadLetterer::may_postpone() const {
  return answers_ != nullptr && book_.has_table && parks_waiting_keys(config_) && !owes_answers();
}

void DeadLetterer::relieve_window(bool is_full, Now now) {
  if (may_postpone()) answers_->postpone_waiting(is_full, book_.policy.parking_room(), now);
}

void DeadLetterer::relieve_stop(Now now) {
  if (may_postpone()) answers_->postpone_for_stop(book_.policy.parking_room(), now);
}

std::optional<StuckEvent> DeadLetterer::stuck_event() const {
  if (answers_ == nullptr || ports_.source.state() == SourceState::waiting) return std::nullopt;
  std::optional<StuckEvent> stuck = answers_->stuck_event();
  const bool held = outlet_.holdup().active() && tracker_.awaits(outlet_.holdup().sequence());
  if (held && (!stuck || outlet_.holdup().sequence() < stuck->sequence))
    return outlet_.holdup().event();
  return stuck;
}

Result<StuckEvent> DeadLetterer::skip(std::string_view event_id) {
  if (answers_ == nullptr) {
    return fail(ErrorKind::configuration, "events for Kafka cannot be skipped",
                "dead_letters.on_poison and on_topic_error decide about those that Kafka refuses");
  }
  std::optional<StuckEvent> stuck = stuck_event();
  if (!stuck) {
    return fail(ErrorKind::configuration, "no event is stuck at this relay, so none was skipped",
                "see \"outrider status\"; of several relays, ask the active one");
  }
  if (!event_id.empty() && event_id != stuck->id) {
    return fail(
        ErrorKind::configuration,
        "the event that is stuck is " + quote_escaping(stuck->id, '"') + ", so none was skipped",
        "only the oldest failing event can be skipped; see \"outrider status\"");
  }
  if (ports_.letter_writer == nullptr && config_.topic.empty()) {
    return fail(
        ErrorKind::configuration, "this pipeline keeps no dead letters, so the event stays",
        "set dead_letters.on_poison to dead_letter or park_key, and run \"outrider reload\"");
  }
  if (book_.policy.parks_keys() && book_.policy.parking_room() == 0) {
    return fail(ErrorKind::configuration, "no further key can be parked, so the event stays",
                "raise dead_letters.parked_keys_max, and run \"outrider reload\"");
  }
  if (skip_ && tracker_.awaits(skip_->sequence)) {
    if (skips(stuck->sequence)) return std::move(*stuck);
    return fail(transient("another event is being skipped", "try again in a moment"));
  }
  skip_ = {
      stuck->sequence,
      {ErrorKind::poison, "skipped by an operator: " + stuck->error.message,
       "once the cause is removed, run \"outrider dead-letters retry --all\"", stuck->error.code}};
  outlet_.end_wait();
  return std::move(*stuck);
}

SkipState DeadLetterer::skip_state(std::uint64_t sequence) const {
  if (tracker_.awaits(sequence)) return SkipState::pending;
  return skip_ && skips(sequence) && skip_->has_letter ? SkipState::dead_letter : SkipState::gone;
}

}  // namespace outrider
