#include "verify/verdict.h"

#include <algorithm>

namespace outrider::verify {
namespace {

bool retention_may_explain(const RowFacts& row, const TopicState& topic) {
  const std::size_t count = topic.partitions.size();
  const bool expired =
      topic.policy && row.time_ms <= topic.policy->expired_before_ms + kClockSkewMs;
  const bool policy_keeps_it = topic.policy && !expired && !topic.policy->limits_size;
  for (std::size_t i = 0; i < count; ++i) {
    const PartitionState& partition = topic.partitions[i];
    if (!partition.trimmed) continue;
    if (expired || row.time_ms == kUnknownTime) return true;
    // A log is cut from its start, so what was written after its oldest record is still there.
    if (partition.first_time_ms && row.time_ms - kClockSkewMs > *partition.first_time_ms) continue;
    // Other partitions count too, since the key was in one of them if the topic has grown. In its
    // own the policy is no proof: records may have been deleted by hand.
    const bool own =
        row.partition_hash < 0 || static_cast<std::size_t>(row.partition_hash) % count == i;
    if (own || !policy_keeps_it) return true;
  }
  return false;
}

/// Why a record may have been written although it was not read.
Reason doubt_about(const RowFacts& row, const TopicState& topic) {
  const auto any = [&topic](auto flag) {
    return std::any_of(topic.partitions.begin(), topic.partitions.end(),
                       [flag](const PartitionState& each) { return each.*flag; });
  };
  if (any(&PartitionState::blocked)) return Reason::open_transaction;
  if (topic.may_compact() && any(&PartitionState::has_gaps)) {
    return topic.policy ? Reason::compaction : Reason::unknown_policy;
  }
  return retention_may_explain(row, topic) ? Reason::retention : Reason::none;
}

}  // namespace

Verdict judge(const RowFacts& row, Mismatch::Kind mismatch, const Circumstances& known) {
  using Kind = Mismatch::Kind;
  using State = RelayProgress::State;
  const RelayProgress& progress = known.progress;
  if (mismatch == Kind::duplicate) return {Status::duplicate};
  if (known.dead_lettered) return {Status::dead_lettered};
  if (mismatch == Kind::value) return {Status::differing, Reason::value};
  if (mismatch == Kind::headers) return {Status::differing, Reason::headers};
  if (progress.pending_from && row.write_order >= *progress.pending_from) {
    return {Status::not_yet_relayed,
            progress.state == State::snapshot ? Reason::snapshot : Reason::backlog};
  }
  // After the backlog: a record of another key may be another table's event with the same id.
  if (mismatch == Kind::key) return {Status::differing, Reason::key};
  if (known.topic == nullptr) return {Status::undecidable, Reason::unmappable};
  if (const Reason doubt = doubt_about(row, *known.topic); doubt != Reason::none) {
    return {Status::undecidable, doubt};
  }
  if (progress.state == State::no_slot) return {Status::undecidable, Reason::no_slot};
  if (known.topic->partitions.empty()) return {Status::missing, Reason::no_topic};
  const bool oldest = !known.first_delivered || row.write_order < *known.first_delivered;
  return {Status::missing,
          oldest && progress.state != State::polling ? Reason::before_first_event : Reason::none};
}

}  // namespace outrider::verify
