#include "commands/verify/verdict.h"

#include <algorithm>

namespace outrider::verify {
namespace {

bool is_clearly_after(const RowFacts& row, const std::optional<std::int64_t>& time_ms) {
  return time_ms && row.time_ms != kUnknownTime && row.time_ms - kClockSkewMs > *time_ms;
}

/// Returns true if the row's key hashes to `partition` under any partition count that the topic may
/// have had when the row was written. The count only grows, and a partition with records older than
/// the row must have existed at that time.
bool may_have_held(const RowFacts& row, const TopicState& topic, std::size_t partition) {
  if (row.partition_hash < 0) return true;
  for (std::size_t count = topic.partitions.size(); count > partition; --count) {
    if (static_cast<std::size_t>(row.partition_hash) % count == partition) return true;
    if (is_clearly_after(row, topic.partitions[count - 1].first_time_ms)) break;
  }
  return false;
}

bool retention_may_explain(const RowFacts& row, const TopicState& topic) {
  const bool expired =
      topic.policy && row.time_ms <= topic.policy->expired_before_ms + kClockSkewMs;
  const bool policy_keeps_it = topic.policy && !expired && !topic.policy->limits_size;
  for (std::size_t i = 0; i < topic.partitions.size(); ++i) {
    const PartitionState& partition = topic.partitions[i];
    if (!partition.trimmed) continue;
    if (expired || row.time_ms == kUnknownTime) return true;
    // Retention deletes the oldest records first, so it cannot have deleted the record of a row
    // that is newer than the partition's first remaining record.
    if (is_clearly_after(row, partition.first_time_ms)) continue;
    // Even if the current retention settings would keep the record, it may have been deleted by
    // hand or under earlier settings. In that case consider only partitions that the row's key
    // hashes to, since the others could have held the record only with a different partitioner.
    if (!policy_keeps_it || may_have_held(row, topic, i)) return true;
  }
  return false;
}

/// Returns true if compaction may have removed the row's record. Offset gaps count as evidence even
/// if the topic is no longer compacted.
bool compaction_may_explain(const RowFacts& row, const TopicState& topic) {
  for (std::size_t i = 0; i < topic.partitions.size(); ++i) {
    const PartitionState& partition = topic.partitions[i];
    if (partition.has_gaps && !is_clearly_after(row, partition.gaps_until_ms) &&
        (topic.may_compact() || may_have_held(row, topic, i))) {
      return true;
    }
  }
  return false;
}

/// Returns why the scan may have missed a record that was written, or Reason::none.
Reason why_undecidable(RowFacts row, const TopicState& topic, std::int64_t now_ms) {
  if (std::ranges::any_of(topic.partitions, &PartitionState::blocked)) {
    return Reason::open_transaction;
  }
  // A timestamp in the future does not tell when the row was written, so treat it as unknown.
  if (row.time_ms > now_ms + kClockSkewMs) row.time_ms = kUnknownTime;
  if (compaction_may_explain(row, topic)) {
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
  if (progress.pending_from && row.write_order >= *progress.pending_from &&
      row.write_order <= progress.pending_to) {
    return {Status::not_yet_relayed,
            progress.state == State::snapshot ? Reason::snapshot : Reason::backlog};
  }
  if (known.topic == nullptr) return {Status::undecidable, Reason::unmappable};
  if (const Reason reason = why_undecidable(row, *known.topic, known.now_ms);
      reason != Reason::none) {
    return {Status::undecidable, reason};
  }
  // Report a wrong key only if nothing else, such as retention, explains why the row's record is
  // absent: a record with the same id but another key may come from another table.
  if (mismatch == Kind::key) return {Status::differing, Reason::key};
  if (progress.state == State::no_slot) return {Status::undecidable, Reason::no_slot};
  if (known.topic->partitions.empty()) return {Status::missing, Reason::no_topic};
  const bool oldest = !known.first_delivered || row.write_order < *known.first_delivered;
  return {Status::missing,
          oldest && progress.state != State::polling ? Reason::before_first_event : Reason::none};
}

}  // namespace outrider::verify
