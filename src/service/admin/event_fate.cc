#include "service/admin/event_fate.h"

#include <optional>

#include "postgres/dead_letters/discards.h"
#include "postgres/schema/receipt_state.h"

namespace outrider {
namespace {

using Facts = EventFacts;

std::optional<Fate> fate_under_way(const Facts& facts) {
  switch (facts.stage) {
    case EventStage::held:
      return facts.topic_fails ? Fate::topic_fails : Fate::held;
    case EventStage::sent:
      if (facts.is_queued) return Fate::queued;
      return facts.topic_fails ? Fate::topic_fails : Fate::unacknowledged;
    case EventStage::lost:
      return facts.topic_fails ? Fate::topic_fails : Fate::interrupted;
    case EventStage::uncommitted:
      return Fate::uncommitted;
    case EventStage::refused:
      return Fate::refused;
    default:
      return std::nullopt;
  }
}

/// Nothing unless the event was, or may have been, acknowledged or set aside.
std::optional<Fate> settled_fate(const Facts& facts) {
  if (facts.letter == Facts::Letter::stored) {
    if (facts.reason == DeadLetterReason::key_parked) return Fate::key_parked;
    return facts.reason == DeadLetterReason::postponed ? Fate::postponed : Fate::dead_letter;
  }
  if (facts.discarded == Facts::Discarded::yes) return Fate::discarded;
  // A discarded event has left a receipt or a mark, so a row without one is another event.
  if (facts.discarded == Facts::Discarded::perhaps && facts.receipt != Facts::Receipt::none &&
      facts.progress != Facts::Progress::ahead) {
    return Fate::perhaps_discarded;
  }
  // A dead letter has a receipt too. It leaves its table only by a delivery or a discard.
  if (facts.receipt == Facts::Receipt::settled) {
    const bool never_given_up =
        facts.letter == Facts::Letter::none && facts.discarded == Facts::Discarded::no;
    return never_given_up ? Fate::receipted : Fate::receipt_alone;
  }
  if (facts.stage == EventStage::dead_letter && facts.progress != Facts::Progress::ahead &&
      facts.progress != Facts::Progress::marked) {
    return facts.letter == Facts::Letter::none ? Fate::letter_gone : Fate::letter_unread;
  }
  return std::nullopt;
}

/// For a row that the relay has left behind, and of which it has left no trace.
Fate passed_fate(const Facts& facts) {
  if (facts.record == Facts::Record::unmappable) return Fate::unmappable;
  if (facts.receipt == Facts::Receipt::none && facts.progress == Facts::Progress::passed) {
    return Fate::missed;
  }
  switch (facts.record) {
    case Facts::Record::retention:
      return Fate::retention;
    case Facts::Record::compaction:
    case Facts::Record::unknown_policy:
      return Fate::compaction;
    case Facts::Record::open_transaction:
      return Fate::open_transaction;
    default:
      break;
  }
  if (facts.progress == Facts::Progress::no_slot) return Fate::no_slot;
  if (facts.record == Facts::Record::absent) return Fate::absent;
  return facts.has_gap ? Fate::in_gap : Fate::passed;
}

}  // namespace

Fate fate_of(const EventFacts& facts) {
  if (facts.record == Facts::Record::found) return Fate::in_kafka;
  if (facts.stage == EventStage::delivered) return Fate::acknowledged;
  if (facts.discarded == Facts::Discarded::resent) return Fate::republished;
  if (const std::optional<Fate> fate = fate_under_way(facts)) return *fate;
  if (const std::optional<Fate> fate = settled_fate(facts)) return *fate;
  if (facts.receipt == Facts::Receipt::accepted) return Fate::accepted;
  if (facts.is_filtered || facts.stage == EventStage::filtered) return Fate::filtered;
  const bool is_absent = facts.record == Facts::Record::absent;
  switch (facts.progress) {
    case Facts::Progress::ahead:
      return Fate::backlog;
    case Facts::Progress::pending:
      return is_absent ? Fate::backlog : Fate::unconfirmed;
    case Facts::Progress::snapshot:
      return is_absent ? Fate::snapshot : Fate::unconfirmed;
    default:
      return passed_fate(facts);
  }
}

EventFacts::Discarded discard_fact(const Discard& discard, std::string_view table,
                                   std::int64_t row_time_ms) {
  const bool is_of_table = discard.table == table;
  if (discard.is_placed && !is_of_table) return Facts::Discarded::no;
  // Ids can come again, as after TRUNCATE … RESTART IDENTITY.
  if (!is_of_table || row_time_ms > discard.time_ms + kClockSkewMs) {
    return discard.is_resent ? Facts::Discarded::no : Facts::Discarded::perhaps;
  }
  return discard.is_resent ? Facts::Discarded::resent : Facts::Discarded::yes;
}

EventFacts::Receipt receipt_fact(std::string_view word, bool receipts_are_current) {
  if (word == row_receipt::kSent) return Facts::Receipt::settled;
  if (word == row_receipt::kAccepted) return Facts::Receipt::accepted;
  if (word == row_receipt::kEarlier) return Facts::Receipt::earlier;
  if (word != row_receipt::kNone) return Facts::Receipt::unread;
  return receipts_are_current ? Facts::Receipt::none : Facts::Receipt::stale;
}

}  // namespace outrider
