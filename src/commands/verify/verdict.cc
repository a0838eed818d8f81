#include "commands/verify/verdict.h"

#include <algorithm>

namespace outrider::verify {
namespace {

using Lookup = EventFacts::Record;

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

/// Returns why the scan may have missed a record that was written, or that it cannot have.
Lookup lookup_of_absent(RowFacts row, const TopicState& topic, std::int64_t now_ms) {
  if (std::ranges::any_of(topic.partitions, &PartitionState::blocked)) {
    return Lookup::open_transaction;
  }
  // A timestamp in the future does not tell when the row was written, so treat it as unknown.
  if (row.time_ms > now_ms + kClockSkewMs) row.time_ms = kUnknownTime;
  if (compaction_may_explain(row, topic)) {
    return topic.policy ? Lookup::compaction : Lookup::unknown_policy;
  }
  return retention_may_explain(row, topic) ? Lookup::retention : Lookup::absent;
}

/// Returns what may hide the record, or Reason::none.
Reason hiding_reason(Lookup lookup) {
  switch (lookup) {
    case Lookup::retention:
      return Reason::retention;
    case Lookup::compaction:
      return Reason::compaction;
    case Lookup::unknown_policy:
      return Reason::unknown_policy;
    case Lookup::open_transaction:
      return Reason::open_transaction;
    case Lookup::unmappable:
      return Reason::unmappable;
    default:
      return Reason::none;
  }
}

Verdict verdict_by_receipt(Fate fate, EventFacts::Receipt receipt) {
  if (fate == Fate::missed) return {Status::missing};
  if (fate == Fate::receipt_alone) return {Status::undecidable, Reason::receipt_alone};
  if (receipt == EventFacts::Receipt::earlier) {
    return {Status::undecidable, Reason::before_receipts};
  }
  if (fate == Fate::unconfirmed) return {Status::not_yet_relayed, Reason::backlog};
  return {Status::undecidable, fate == Fate::no_slot ? Reason::no_slot : Reason::stale_receipts};
}

}  // namespace

EventFacts::Progress progress_fact(const RowFacts& row, const RelayProgress& progress) {
  using Progress = EventFacts::Progress;
  using State = RelayProgress::State;
  const bool is_pending = progress.pending_from && row.write_order >= *progress.pending_from &&
                          row.write_order <= progress.pending_to;
  if (progress.state == State::polling) return is_pending ? Progress::ahead : Progress::marked;
  if (is_pending) return progress.state == State::snapshot ? Progress::snapshot : Progress::pending;
  return progress.state == State::no_slot ? Progress::no_slot : Progress::passed;
}

EventFacts facts_of(const RowFacts& row, const Circumstances& known) {
  EventFacts facts = known.aside;
  facts.progress = progress_fact(row, known.progress);
  facts.record = known.topic == nullptr ? Lookup::unmappable
                                        : lookup_of_absent(row, *known.topic, known.now_ms);
  return facts;
}

Verdict verdict_of(const EventFacts& facts, Mismatch::Kind mismatch) {
  using Kind = Mismatch::Kind;
  if (mismatch == Kind::duplicate) return {Status::duplicate};
  const Fate fate = fate_of(facts);
  if (fate == Fate::dead_letter) return {Status::dead_lettered};
  if (fate == Fate::discarded) return {Status::discarded};
  if (mismatch == Kind::value) return {Status::differing, Reason::value};
  if (mismatch == Kind::headers) return {Status::differing, Reason::headers};
  if (fate == Fate::perhaps_discarded) return {Status::undecidable, Reason::perhaps_discarded};
  if (fate == Fate::accepted) return {Status::missing, Reason::accepted};
  if (facts.record == Lookup::unread) return verdict_by_receipt(fate, facts.receipt);
  if (fate == Fate::backlog || fate == Fate::snapshot || fate == Fate::unconfirmed) {
    const bool in_snapshot = facts.progress == EventFacts::Progress::snapshot;
    return {Status::not_yet_relayed, in_snapshot ? Reason::snapshot : Reason::backlog};
  }
  if (facts.record != Lookup::absent) return {Status::undecidable, hiding_reason(facts.record)};
  // Report a wrong key only if nothing else, such as retention, explains why the row's record is
  // absent: a record with the same id but another key may come from another table.
  if (mismatch == Kind::key) return {Status::differing, Reason::key};
  if (fate == Fate::no_slot) return {Status::undecidable, Reason::no_slot};
  if (fate == Fate::absent || fate == Fate::missed) return {Status::missing};
  // It was acknowledged, perhaps for another topic, so sending it again could repeat it.
  return {Status::undecidable, Reason::not_in_topic};
}

Verdict judge(const RowFacts& row, Mismatch::Kind mismatch, const Circumstances& known) {
  const Verdict verdict = verdict_of(facts_of(row, known), mismatch);
  if (verdict != Verdict{Status::missing}) return verdict;
  if (known.topic->partitions.empty()) return {Status::missing, Reason::no_topic};
  const bool oldest = !known.first_delivered || row.write_order < *known.first_delivered;
  const bool polls = known.progress.state == RelayProgress::State::polling;
  return {Status::missing, oldest && !polls ? Reason::before_first_event : Reason::none};
}

}  // namespace outrider::verify
