#include "sinks/keyed/failure_judge.h"

#include <algorithm>
#include <functional>
#include <string_view>

namespace outrider {
namespace {

constexpr double kShareSmoothing = 16;

std::size_t text_hash(std::string_view text) { return std::hash<std::string_view>{}(text); }

}  // namespace

/// A record without a key is a lane of its own, which `otherwise` names.
std::size_t FailureJudge::lane_of(const Record& record, std::string_view otherwise) const {
  return (by_topic_ ? text_hash(record.topic) * 31 : 0) + text_hash(record.key.value_or(otherwise));
}

void FailureJudge::count(bool failure) {
  failing_share_ += ((failure ? 1.0 : 0.0) - failing_share_) / kShareSmoothing;
}

void FailureJudge::delivered(const QueuedMessage& queued, std::uint64_t ticket) {
  newest_ticket_ = std::max(newest_ticket_, ticket);
  if (!queued.refused_before) newest_sequence_ = std::max(newest_sequence_, queued.sequence);
  if (failures_.empty()) return;
  failures_.erase(lane_of(queued.message->record, queued.message->row.event.event_id));
}

FailureJudge::Verdict FailureJudge::failed(const QueuedMessage& queued, std::uint64_t ticket,
                                           MonoTime now) {
  const Message& message = *queued.message;
  if (failures_.size() >= sweep_at_) forget_old(now);
  const std::size_t event = text_hash(message.row.event.event_id);
  const auto [entry, is_new] =
      failures_.try_emplace(lane_of(message.record, message.row.event.event_id));
  Failure& failure = entry->second;
  const bool repeats = failure.at_fault && failure.event != event &&
                       now - failure.last < patience_ && newest_ticket_ > failure.first_ticket;
  if (is_new || (failure.event != event && !repeats)) {
    failure = {event, ticket, now};
    count(true);
  }
  failure.event = event;
  failure.last = now;
  const bool others_pass =
      newest_ticket_ > failure.first_ticket || (!reading_ && newest_sequence_ > queued.sequence);
  if (!others_pass || failing_share_ > kFailingShareMax) return Verdict::unknown;
  if (repeats) return Verdict::repeated;
  const bool patience_ended =
      now - failure.since >= patience_ || newest_sequence_ >= queued.sequence + kOvertakenMax;
  failure.at_fault = failure.at_fault || (++failure.strikes >= kStrikes && patience_ended);
  return failure.at_fault ? Verdict::at_fault : Verdict::suspect;
}

bool FailureJudge::is_failing(const Record& record) const {
  return !failures_.empty() && record.key && failures_.contains(lane_of(record, {}));
}

// Forgetting a key that still fails only delays its verdict.
void FailureJudge::forget_old(MonoTime now) {
  std::erase_if(failures_, [&](const auto& each) { return now - each.second.last >= patience_; });
  if (failures_.size() >= kKeysKept) {
    std::erase_if(failures_, [](const auto& each) { return each.second.at_fault; });
  }
  sweep_at_ = failures_.size() + kKeysKept;
}

}  // namespace outrider
