// What `outrider verify` learns about rows, topics and the relay's progress. Plain data.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <vector>

namespace outrider::verify {

/// This value precedes every time, so a row without a time never counts as recent.
inline constexpr std::int64_t kUnknownTime = std::numeric_limits<std::int64_t>::min();
inline constexpr std::uint32_t kNoTopic = std::numeric_limits<std::uint32_t>::max();
/// The `write_order` of a polled row that is not marked as processed; a marked one has 0.
inline constexpr std::uint32_t kUnprocessed = 1;

/// Transaction ids wrap around. This maps those within 2^31 of `base` to ascending numbers.
constexpr std::uint32_t write_order_of(std::uint32_t xid, std::uint32_t base) {
  return xid - base + (1U << 31U);
}

struct RowFacts {
  std::int64_t time_ms = kUnknownTime;  ///< The row's record is at least this recent.
  std::uint32_t table = 0;              ///< Index into the pipeline's tables.
  std::uint32_t topic = kNoTopic;       ///< Index into the topics; none if the mapper refuses it.
  std::uint32_t write_order = 0;        ///< Compared with RelayProgress::pending_from.
  /// This modulo the partition count is the row's partition; -1 means unknown.
  std::int32_t partition_hash = -1;
  bool covered = false;  ///< Known to be published, once the slot has passed it.
};

struct Row {
  RowFacts facts;
  std::string event_id;
  std::string identity;  ///< As in row_identity.h: SQL literals, separated by commas.
};

struct RecordPlace {
  std::int32_t partition = 0;
  std::int64_t offset = 0;
};

/// How Kafka's records of an event id deviate from its row.
struct Mismatch {
  enum class Kind : std::uint8_t { absent, key, value, headers, duplicate };
  Kind kind = Kind::absent;
  RecordPlace place = {};     ///< Where the differing or repeated record is.
  std::uint64_t surplus = 0;  ///< The number of extra records of a duplicate.
};

struct PartitionState {
  bool trimmed = false;   ///< Its log no longer starts at offset 0.
  bool has_gaps = false;  ///< Offsets without a record: compaction, or transactions.
  bool blocked = false;   ///< An open transaction hid its end.
  std::optional<std::int64_t> first_time_ms;  ///< The time of the oldest remaining record.
  /// The latest time of the records up to the first one after the last gap, if there is one.
  std::optional<std::int64_t> gaps_until_ms = {};
};

struct TopicPolicy {
  bool compacts = false;
  bool limits_size = false;
  std::int64_t expired_before_ms = kUnknownTime;  ///< Older records have outlived retention.ms.
};

struct TopicState {
  std::string name;
  std::vector<PartitionState> partitions;  ///< Empty: the topic does not exist.
  std::optional<TopicPolicy> policy;       ///< Unset if the broker does not report it.

  bool may_compact() const { return !partitions.empty() && (!policy || policy->compacts); }
};

struct RelayProgress {
  enum class State : std::uint8_t { caught_up, behind, snapshot, polling, no_slot };
  State state = State::caught_up;
  /// Rows of this write order or later may still be on their way.
  std::optional<std::uint32_t> pending_from = {};
  /// Rows above this write order are not pending: they are frozen, and their ids have wrapped.
  std::uint32_t pending_to = std::numeric_limits<std::uint32_t>::max();
};

}  // namespace outrider::verify
