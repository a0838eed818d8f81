// These structs hold what `outrider verify` learns about rows, topics and the relay's progress.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "service/admin/event_fate.h"

namespace outrider::verify {

inline constexpr std::uint32_t kNoTopic = std::numeric_limits<std::uint32_t>::max();
/// In polling mode, RowFacts::write_order is a flag instead of an xid: this value for a row that
/// the relay has not processed yet, and 0 for a processed row.
inline constexpr std::uint32_t kUnprocessed = 1;

/// Adjusts `xid` for wraparound, so that later transactions get larger numbers. This holds for xids
/// within 2^31 of `base`.
constexpr std::uint32_t write_order_of(std::uint32_t xid, std::uint32_t base) {
  return xid - base + (1U << 31U);
}

struct RowFacts {
  /// A lower bound on the timestamp of the row's Kafka record.
  std::int64_t time_ms = kUnknownTime;
  /// Sorts like the row's order column (row_order.h), so that rows are resent in that order.
  std::uint64_t rank = 0;
  std::uint32_t table = 0;  ///< Index into the pipeline's tables.
  /// Index into the scanned topics; kNoTopic if the row cannot be mapped to a record.
  std::uint32_t topic = kNoTopic;
  /// The row's xmin, adjusted for wraparound. It shows whether the relay has reached the row.
  std::uint32_t write_order = 0;
  /// A number that, modulo the partition count, gives the row's Kafka partition; -1 if unknown.
  std::int32_t partition_hash = -1;
  /// What identifies the row's receipt (receipt_definition.h), if its table has receipts.
  std::int64_t receipt_second = 0;
  std::int64_t receipt_hash = 0;
};

struct Row {
  RowFacts facts;
  std::string event_id;
  /// The values that identify the row (row_identity.h), as comma-separated SQL literals.
  std::string identity;
  /// The value of its table's expression in KnownRows. Only the scan's visitor gets it.
  std::string known = {};
};

struct RecordPlace {
  std::int32_t partition = 0;
  std::int64_t offset = 0;
};

/// Describes how the Kafka records with an event's id differ from the event's outbox row.
struct Mismatch {
  enum class Kind : std::uint8_t { absent, key, value, headers, duplicate };
  Kind kind = Kind::absent;
  RecordPlace place = {};     ///< The partition and offset of the differing or duplicate record.
  std::uint64_t surplus = 0;  ///< For a duplicated event, the number of extra records.
};

struct PartitionState {
  bool trimmed = false;   ///< True if the partition no longer starts at offset 0.
  bool has_gaps = false;  ///< True if compaction or transactions left offsets without a record.
  /// True if an open Kafka transaction kept the scan from reaching the partition's end.
  bool blocked = false;
  std::optional<std::int64_t> first_time_ms;  ///< The time of the oldest remaining record.
  /// An upper bound on the timestamps of records that compaction removed. It is the highest
  /// timestamp read up to and including the record that follows the last offset gap, and is unset
  /// if no record follows a gap.
  std::optional<std::int64_t> gaps_until_ms = {};
};

struct TopicPolicy {
  bool compacts = false;
  bool limits_size = false;
  /// Records older than this time have outlived retention.ms.
  std::int64_t expired_before_ms = kUnknownTime;
};

struct TopicState {
  std::string name;
  std::vector<PartitionState> partitions;  ///< Empty if the topic does not exist.
  /// The retention and compaction settings; unset if the broker does not report them.
  std::optional<TopicPolicy> policy;

  bool may_compact() const { return !partitions.empty() && (!policy || policy->compacts); }
};

struct RelayProgress {
  enum class State : std::uint8_t { caught_up, behind, snapshot, polling, no_slot };
  State state = State::caught_up;
  /// The first transaction that the relay may not have sent yet, as an xid shifted so that it sorts
  /// correctly across wraparound. Rows from there on count as backlog, not as missing.
  std::optional<std::uint32_t> pending_from = {};
  /// The highest wraparound-adjusted xid that an unsent row can have. Rows above it are old frozen
  /// rows whose xids only look recent because of wraparound.
  std::uint32_t pending_to = std::numeric_limits<std::uint32_t>::max();
};

}  // namespace outrider::verify
