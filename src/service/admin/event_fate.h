// fate_of() is the one place that says what became of an event.
//
// The status page, `trace` and `verify` each gather the facts that they can reach, and leave the
// others unread. A fact that is unread never counts as a "no". Pure. The rules are described for
// operators in docs/guides/verifying.md.
#pragma once

#include <cstdint>
#include <limits>
#include <string_view>

#include "core/relay/recent_events.h"

namespace outrider {

struct Discard;

/// Stands for a missing timestamp. It is less than any real time, so a row without a timestamp
/// never counts as recent.
inline constexpr std::int64_t kUnknownTime = std::numeric_limits<std::int64_t>::min();
/// The clock skew that is tolerated between the timestamps of rows and those of other stores.
inline constexpr std::int64_t kClockSkewMs = 5'000;

/// An event can move while the stores are read. So read them in the order of these members, in
/// which it passes through them. Only the relay's memory may come last.
struct EventFacts {
  /// How far the relay is with the event's row.
  enum class Progress : std::uint8_t {
    unknown,
    ahead,     ///< The relay has certainly not sent the row.
    pending,   ///< The slot has not passed the row, which may still have been sent.
    snapshot,  ///< Likewise, because a snapshot or a recovery is not finished.
    passed,
    marked,  ///< Polling has marked the row as processed, as a discard does too.
    no_slot,
  };
  enum class Receipt : std::uint8_t {
    unread,   ///< Or the table has no receipts.
    none,     ///< And all receipts up to the slot's position are there.
    stale,    ///< None, but the slot is beyond the receipts.
    earlier,  ///< The row was there before the receipts began.
    accepted,
    settled,  ///< The event was acknowledged, or it became a dead letter.
  };
  enum class Letter : std::uint8_t { unread, none, stored };
  /// In ascending order of weight.
  enum class Discarded : std::uint8_t {
    unread,
    no,
    perhaps,  ///< A discard has this id, but may concern another table or an older row.
    yes,
    resent,  ///< The event was set aside, and `republish` has delivered it.
  };
  /// Whether the topic that the present configuration gives has the event.
  enum class Record : std::uint8_t {
    unread,
    found,
    absent,  ///< And the topic has dropped nothing that could have been it.
    retention,
    compaction,
    unknown_policy,
    open_transaction,
    unmappable,
  };

  bool is_filtered = false;  ///< By the present filter.
  bool has_gap = false;      ///< A lost slot or an open gap concerns the event's table.
  Progress progress = Progress::unknown;
  Receipt receipt = Receipt::unread;
  Letter letter = Letter::unread;
  Discarded discarded = Discarded::unread;
  Record record = Record::unread;
  EventStage stage = EventStage::none;  ///< Of the last attempt that the relay remembers.
  bool topic_fails = false;             ///< The Kafka sink keeps it until its topic works again.
  bool is_queued = false;               ///< The sink keeps it behind an earlier event of its key.
  /// Why it was set aside, if `letter` or `stage` says that it was.
  DeadLetterReason reason = DeadLetterReason::refused;
};

enum class Fate : std::uint8_t {
  // It was delivered.
  in_kafka,
  acknowledged,
  republished,
  receipted,
  // The relay is working on it.
  unacknowledged,
  uncommitted,
  held,
  queued,
  interrupted,
  topic_fails,
  refused,
  // It was not delivered.
  dead_letter,
  key_parked,
  postponed,
  discarded,
  filtered,
  backlog,
  snapshot,
  accepted,
  missed,
  // The facts do not settle it.
  perhaps_discarded,
  receipt_alone,
  letter_gone,
  letter_unread,
  unconfirmed,
  in_gap,
  passed,
  no_slot,
  absent,
  unmappable,
  retention,
  compaction,
  open_transaction,
};

Fate fate_of(const EventFacts& facts);

constexpr bool is_delivered(Fate fate) { return fate <= Fate::receipted; }
constexpr bool is_under_way(Fate fate) { return !is_delivered(fate) && fate <= Fate::refused; }

/// What a discard with the event's id means for the event of this table, whose row has that time.
EventFacts::Discarded discard_fact(const Discard& discard, std::string_view table,
                                   std::int64_t row_time_ms);
/// Takes a word of `row_receipt`. Any other word means that the receipts are unread.
EventFacts::Receipt receipt_fact(std::string_view word, bool receipts_are_current);

}  // namespace outrider
