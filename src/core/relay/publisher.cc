#include "core/relay/publisher.h"

#include <utility>

#include "core/ports/foreign_lanes.h"
#include "core/relay/letter_reasons.h"
#include "core/relay/recent_events.h"
#include "core/route/topic_name.h"

namespace outrider {
namespace {

using Sent = PoisonIsolator::Sent;

void note_row(EventJournal* journal, const OutgoingRow& row, EventStage stage, Now now) {
  if (journal == nullptr) return;
  const std::string_view topic = row.fault == nullptr ? row.mapped.record.topic : "";
  journal->note(row.sequence, stage, row.mapped.event, topic, now.wall);
}

}  // namespace

Publisher::Publisher(const RelayOptions& options, const RelayPorts& ports, AckTracker& tracker,
                     const StreamHandshake& handshake, RelayCounters& counters, Traffic& traffic)
    : ports_(ports),
      is_transactional_(ports.sink.transactional() != nullptr),
      limits_only_streaks_(options.limits_only_streaks),
      tracker_(tracker),
      handshake_(handshake),
      counters_(counters),
      outlet_(ports, handshake, traffic),
      book_(options, ports),
      retry_(options, ports, tracker, handshake, counters, outlet_, book_),
      letters_(options, ports, tracker, handshake, counters, outlet_, book_, retry_) {
  if (ports_.journal != nullptr) ports_.journal->begin_run();
}

Result<bool> Publisher::publish(const OutgoingRow& row, Now now) {
  Result<bool> taken = offer(row, now);
  if (!taken || !*taken) note_row(ports_.journal, row, EventStage::held, now);
  return taken;
}

Result<bool> Publisher::offer(const OutgoingRow& row, Now now) {
  if (outlet_.isolator().one_alone() || retry_.blocks_rows() || letters_.owes_answers() ||
      book_.loader.is_loading()) {
    return false;
  }
  if (!book_.known.reached(row.place)) {
    letters_.read_known_letters(now);
    return false;
  }
  if (letters_.has_letter(row)) {
    tracker_.take_row(0, AckTracker::Place::dead_letters, {0, now.mono});
    tracker_.acknowledge(row.sequence);
    ++counters_.known_rows;
    // Clear the row's entry in the recent-events journal, which may still show it as waiting.
    note_row(ports_.journal, row, EventStage::none, now);
    return true;
  }
  if (letters_.skips(row.sequence)) {
    return letters_.skipped(row, now);
  }
  if (row.fault != nullptr && row.fault->kind == ErrorKind::transient) {
    // The row waits for a schema registry look-up. No timer is needed: the result wakes the loop.
    return row.fault->message.empty() ? false : outlet_.hold(row, now.mono, *row.fault, now);
  }
  if (book_.lanes.holds_back(row.mapped.event.aggregate_id, row.mapped.record.topic, row.place)) {
    return letters_.behind_parked_key(row, now);
  }
  if (row.fault != nullptr) {
    // A record in flight may yet show that its topic is missing, which frees a place for this one.
    if (row.fault->code == kTooManyTopics && !outlet_.isolator().quiet()) {
      return false;
    }
    return letters_.poisoned(row, reason_of_fault(row), *row.fault, now);
  }
  if (ports_.foreign_lanes != nullptr &&
      ports_.foreign_lanes->holds_back(row.mapped.event.aggregate_id, row.mapped.record.topic)) {
    return letters_.behind_parked_key(row, now);
  }
  if (const RefusalBook::Verdict* verdict = outlet_.refusals().verdict(row.place)) {
    return letters_.condemned(row, *verdict, now);
  }
  if (ports_.foreign_lanes != nullptr &&
      !ports_.foreign_lanes->lets_pass(row.mapped.event, row.mapped.record)) {
    return false;
  }
  return send_row(row, now);
}

// A polled batch that is not acknowledged in time is sent again whole, so no row may go ahead.
bool Publisher::rows_wait_in_sink() const {
  return book_.policy.waits_for_topics() && ports_.source.traits().replays;
}

Result<bool> Publisher::send_row(const OutgoingRow& row, Now now) {
  const Record& record = row.mapped.record;
  if (FailurePolicy::DestinationFault* fault = book_.policy.fault_of(record, now.mono)) {
    return letters_.destination_is_down(row, *fault, now);
  }
  const bool suspect = outlet_.refusals().is_suspect(row.place);
  if (suspect && !outlet_.is_quiet_for(record.topic)) {
    return false;
  }
  auto produced = outlet_.produce(record, row, letters_.details_of(row), false, now,
                                  !suspect && rows_wait_in_sink());
  if (!produced) {
    Rejection& error = produced.error();
    if (error.kind == ErrorKind::poison) {
      return letters_.poisoned(row, reason_of(error, DeadLetterReason::unroutable), error, now);
    }
    if (error.kind != ErrorKind::configuration) {
      return fail(std::move(error));
    }
    ++counters_.topic_faults;
    return letters_.destination_is_down(
        row, book_.policy.destination_failed(record, std::move(error), now.mono, now.mono), now);
  }
  if (*produced == ProduceStatus::busy) {
    return false;
  }
  const std::uint32_t size = in_flight_size(record);
  tracker_.take_row(size, AckTracker::Place::sink, outlet_.hand_over(record, now));
  static_cast<void>(ports_.mapper.count_topic(record.topic));  // The mapper has checked the limit.
  outlet_.row_sent(row, suspect ? Sent::alone : Sent::in_batch, now);
  note_row(ports_.journal, row, EventStage::sent, now);
  ++counters_.events;
  counters_.bytes += size - kRecordOverheadBytes;
  return true;
}

void Publisher::review_holdup() {
  outlet_.holdup().release();
  if (outlet_.holdup().active() && !tracker_.awaits(outlet_.holdup().sequence())) {
    outlet_.end_holdup();
  }
}

Trouble Publisher::trouble() const {
  if (outlet_.holdup().active()) {
    return outlet_.holdup().trouble();
  }
  // Report consecutive dead letters only if several keys are parked (blocked). The dead letters of
  // a single key, however many, do not affect other keys.
  return parked_keys() > 1 ? book_.streak.trouble(counters_.acknowledged) : Trouble();
}

void Publisher::accepted(const Accepted& report) {
  const std::uint64_t sequence = report.sequence;
  if (ports_.journal != nullptr) ports_.journal->accepted(sequence, report.place);
  outlet_.trail().accepted(sequence, report.place);
  in_broker_log(sequence);
  if (!DeadLetterRetry::owns(sequence)) {
    tracker_.accepted(sequence);
  }
}

void Publisher::delivered(const Delivered& report, Now now) {
  const std::uint64_t sequence = report.sequence;
  if (ports_.journal != nullptr) ports_.journal->settled(sequence, report.place, now.wall);
  outlet_.trail().settled(sequence, report.place, now);
  if (!is_transactional_) {
    in_broker_log(sequence);
  }
  if (DeadLetterRetry::owns(sequence)) {
    retry_.delivered(sequence, now);
    return;
  }
  tracker_.acknowledge(sequence);
  if (limits_only_streaks_) book_.policy.forget_dead_letters();
  const bool letter = outlet_.isolator().delivered(sequence);
  ++(letter ? counters_.letters_acknowledged : counters_.acknowledged);
}

void Publisher::in_broker_log(std::uint64_t sequence) {
  if (sequence == outlet_.holdup().sequence()) {
    outlet_.end_holdup();
  }
  if (outlet_.isolator().accepted(sequence) == Sent::in_batch) {
    return;
  }
  if (!DeadLetterRetry::owns(sequence) && tracker_.under_way(sequence, AckTracker::Place::sink)) {
    outlet_.refusals().acquit(tracker_.place_of(sequence));
    book_.policy.reset_backoff();
  }
}

Result<> Publisher::refused(Refused refused, Now now) {
  if (refused.will_wait && rows_wait_in_sink() && !DeadLetterRetry::owns(refused.sequence) &&
      !outlet_.isolator().is_alone(refused.sequence)) {
    ++counters_.topic_faults;
    return {};  // No row is to blame, so none has to be sent alone.
  }
  const Sent how = outlet_.isolator().refused(refused.sequence);
  if (DeadLetterRetry::owns(refused.sequence)) {
    retry_.refused(refused, how, now);
    return {};
  }
  const RowPlace place = tracker_.place_of(refused.sequence);
  outlet_.refusals().suspect(place);
  if (how == Sent::in_batch && !refused.named) {
    return {};
  }
  if (how == Sent::as_dead_letter) {
    return letters_.letter_refused(std::move(refused.error));
  }
  counters_.topic_faults += refused.error.kind == ErrorKind::configuration ? 1 : 0;
  outlet_.refusals().condemn(place, std::move(refused.error), now.mono);
  return {};
}

void Publisher::restart_sink(Now now) {
  outlet_.producer_lost();
  letters_.producer_lost();
  retry_.producer_lost(now);
  ports_.sink.restart(now);
  tracker_.producer_lost();
  if (ports_.journal != nullptr) ports_.journal->producer_lost();
}

void Publisher::stream_joined(const StreamHandshake::Joined& joined, Now now) {
  if (ports_.journal != nullptr) {
    const auto awaits = [this](std::uint64_t sequence) { return tracker_.awaits(sequence); };
    ports_.journal->rejoined(awaits, joined.settled > 0, now.wall);
    if (joined.first && handshake_.start().after_standby) ports_.journal->took_over(now.wall);
  }
  outlet_.trail().rejoined(tracker_, joined.settled > 0, now);
  if (joined.resumed) outlet_.resume_at(*joined.resumed);
  counters_.acknowledged += joined.settled;
  letters_.stream_joined(joined);
}

}  // namespace outrider
