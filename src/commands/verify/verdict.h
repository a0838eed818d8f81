// Turns what is known of an outbox row into the facts for fate_of(), and its fate into a verdict.
//
// A verdict differs from a fate in that it is about the record: an event that was delivered, but
// which Kafka does not show, is reported too. The code does no I/O. The rules are described for
// operators in docs/guides/verifying.md.
#pragma once

#include <compare>
#include <cstdint>
#include <limits>
#include <optional>

#include "commands/verify/evidence.h"

namespace outrider::verify {

enum class Status : std::uint8_t {
  missing,
  differing,
  duplicate,
  not_yet_relayed,
  dead_lettered,
  discarded,
  undecidable,
};

enum class Reason : std::uint8_t {
  none,
  no_topic,
  before_first_event,
  key,
  value,
  headers,
  backlog,
  snapshot,
  retention,
  compaction,
  unknown_policy,
  open_transaction,
  no_slot,
  unmappable,
  before_receipts,
  stale_receipts,
  accepted,
  not_in_topic,
  receipt_alone,
  perhaps_discarded,
};

struct Verdict {
  Status status = Status::missing;
  Reason reason = Reason::none;

  auto operator<=>(const Verdict&) const = default;
};

struct Circumstances {
  /// The row's topic; null if the row cannot be mapped to a record.
  const TopicState* topic = nullptr;
  RelayProgress progress = {};
  EventFacts aside = {};  ///< What the dead letters and the discards say.
  /// The lowest wraparound-adjusted xid among the rows whose records were found in Kafka.
  std::optional<std::uint32_t> first_delivered = {};
  std::int64_t now_ms = std::numeric_limits<std::int64_t>::max() - kClockSkewMs;
};

EventFacts::Progress progress_fact(const RowFacts& row, const RelayProgress& progress);
/// For a row whose record was not found.
EventFacts facts_of(const RowFacts& row, const Circumstances& known);

/// For a row whose record was not found, or without Kafka for one that is not delivered.
Verdict verdict_of(const EventFacts& facts, Mismatch::Kind mismatch);
/// Calls both, and adds what may explain a missing record.
Verdict judge(const RowFacts& row, Mismatch::Kind mismatch, const Circumstances& known);

}  // namespace outrider::verify
