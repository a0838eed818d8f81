#include "sinks/keyed/failure_judge.h"

#include <algorithm>
#include <functional>
#include <string_view>

namespace outrider {
namespace {

constexpr double kShareSmoothing = 16;

std::size_t text_hash(std::string_view text) { return std::hash<std::string_view>{}(text); }

std::size_t key_hash(std::string_view topic, std::string_view key) {
  return text_hash(topic) * 31 + text_hash(key);
}

/// An event without a key is a key of its own.
std::size_t key_hash(const Message& message) {
  return key_hash(message.record.topic, message.record.key.value_or(message.row.event.event_id));
}

}  // namespace

void FailureJudge::count(bool failure) {
  failing_share_ += ((failure ? 1.0 : 0.0) - failing_share_) / kShareSmoothing;
}

void FailureJudge::delivered(const QueuedMessage& queued, std::uint64_t ticket) {
  newest_ticket_ = std::max(newest_ticket_, ticket);
  if (!queued.refused_before) newest_sequence_ = std::max(newest_sequence_, queued.sequence);
  if (!failures_.empty()) failures_.erase(key_hash(*queued.message));
}

FailureJudge::Verdict FailureJudge::failed(const QueuedMessage& queued, std::uint64_t ticket,
                                           MonoTime now) {
  const Message& message = *queued.message;
  if (failures_.size() >= sweep_at_) forget_old(now);
  const std::size_t event = text_hash(message.row.event.event_id);
  const auto [entry, is_new] = failures_.try_emplace(key_hash(message));
  Failure& failure = entry->second;
  const bool repeats = failure.at_fault && failure.event != event && now - failure.last < patience_;
  if (is_new || (failure.event != event && !repeats)) {
    failure = {event, ticket, now};
    count(true);
  }
  failure.event = event;
  failure.last = now;
  if (failing_share_ > kFailingShareMax || newest_ticket_ < failure.first_ticket) {
    return Verdict::unknown;
  }
  if (repeats) return Verdict::repeated;
  const bool patience_ended =
      now - failure.since >= patience_ || newest_sequence_ >= queued.sequence + kOvertakenMax;
  failure.at_fault = failure.at_fault || (++failure.strikes >= kStrikes && patience_ended);
  return failure.at_fault ? Verdict::at_fault : Verdict::suspect;
}

bool FailureJudge::is_failing(const Record& record) const {
  return !failures_.empty() && record.key &&
         failures_.contains(key_hash(record.topic, *record.key));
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
