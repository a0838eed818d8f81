// Classifies an outbox row whose Kafka record is absent, different or duplicated.
//
// A row is missing only when every other explanation is ruled out. The code does no I/O. The rules
// are described for operators in docs/guides/verifying.md.
#pragma once

#include <compare>
#include <cstdint>
#include <limits>
#include <optional>

#include "commands/verify/evidence.h"

namespace outrider::verify {

/// The clock skew that is tolerated between the timestamps of rows and of Kafka records.
inline constexpr std::int64_t kClockSkewMs = 5'000;

enum class Status : std::uint8_t {
  missing,
  differing,
  duplicate,
  not_yet_relayed,
  dead_lettered,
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
  bool dead_lettered = false;
  /// The lowest wraparound-adjusted xid among the rows whose records were found in Kafka.
  std::optional<std::uint32_t> first_delivered = {};
  std::int64_t now_ms = std::numeric_limits<std::int64_t>::max() - kClockSkewMs;
};

Verdict judge(const RowFacts& row, Mismatch::Kind mismatch, const Circumstances& known);

}  // namespace outrider::verify
