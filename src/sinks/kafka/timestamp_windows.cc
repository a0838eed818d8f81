#include "sinks/kafka/timestamp_windows.h"

#include <algorithm>

namespace outrider {
namespace {

/// A tenth of a topic's limit, and at most this, is left for the record's way to the broker.
constexpr std::int64_t kTravelMaxMs = 10'000;

}  // namespace

bool TimestampWindows::needs_present_time(const Record& record, const TopicLimits& limits,
                                          std::int64_t now_ms) {
  latest_commit_ms_ = std::max(latest_commit_ms_, record.committed_ms);
  if (limits.log_append_time) return false;
  const std::int64_t age_ms = now_ms - record.timestamp_ms;
  if (const auto limit_ms = limits.timestamp_before_max_ms) {
    if (age_ms > *limit_ms - std::min(*limit_ms / 10, kTravelMaxMs)) return true;
  }
  const auto found = narrowed_.find(record.topic);
  if (found == narrowed_.end() || now_ms >= found->second.until_ms) return false;
  const bool by_fast_clock = record.timestamp_ms <= latest_commit_ms_;
  return age_ms > found->second.back_ms || (by_fast_clock && -age_ms > found->second.ahead_ms);
}

bool TimestampWindows::learn(std::string_view topic, TimestampSpan refused, std::int64_t now_ms) {
  if (refused.latest_ms > std::max(now_ms, latest_commit_ms_)) return false;
  Window& window = narrowed_[std::string(topic)];
  if (now_ms >= window.until_ms) window = {};
  window.until_ms = now_ms + kNarrowedForMs;
  const std::int64_t back_ms = now_ms - refused.earliest_ms;
  const std::int64_t ahead_ms = refused.latest_ms - now_ms;
  if (back_ms >= kDistanceMinMs) window.back_ms = std::min(window.back_ms, back_ms / 2);
  if (ahead_ms >= kDistanceMinMs) window.ahead_ms = std::min(window.ahead_ms, ahead_ms / 2);
  return true;
}

}  // namespace outrider
