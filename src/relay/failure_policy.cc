#include "outrider/relay/failure_policy.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace outrider {
namespace {

constexpr std::chrono::milliseconds kTopicFirst{1'000};
constexpr std::chrono::milliseconds kTopicMax{30'000};
/// So long the rows of a failed topic become dead letters without being tried.
constexpr std::chrono::milliseconds kTopicMemory{10'000};
/// No descriptor signals that a key was released.
constexpr std::chrono::milliseconds kParkedPoll{100};

}  // namespace

FailurePolicy::FailurePolicy(const DeadLetterConfig& config, std::uint64_t random_seed)
    : config_(config),
      breaker_(config.burst, config.per_minute),
      topic_backoff_(kTopicFirst, kTopicMax, random_seed) {}

FailurePolicy::Decision FailurePolicy::on_poison(std::string_view key, const Error& error,
                                                 bool can_release, MonoTime now) {
  if (config_.on_poison == OnPoison::stop) {
    return {Decision::Action::stop};
  }
  if (!breaker_.allows(now)) {
    return rate_limited(error, now);
  }
  if (parks_keys() && !key.empty() &&
      parked_.size() >= static_cast<std::size_t>(config_.parked_keys_max)) {
    const char* way_out = can_release
                              ? "release some (outrider dead-letters release KEY), or raise it"
                              : "raise it and restart; none can be released before this row";
    return {Decision::Action::wait, now + kParkedPoll,
            std::to_string(parked_.size()) +
                " keys are parked, which is dead_letters.parked_keys_max: " + way_out};
  }
  return {Decision::Action::dead_letter};
}

FailurePolicy::Decision FailurePolicy::on_topic_fault(MonoTime now) {
  switch (config_.on_topic_error) {
    case OnTopicError::wait:
      return {Decision::Action::wait, topic_retry_at_, describe(topic_fault_)};
    case OnTopicError::stop:
      return {Decision::Action::stop};
    case OnTopicError::dead_letter:
      break;
  }
  if (!breaker_.allows(now)) {
    // The row is tried again first: the topic may be back by then.
    topic_retry_at_ = std::min(topic_retry_at_, breaker_.next(now));
    return rate_limited(topic_fault_, now);
  }
  return {Decision::Action::dead_letter};
}

FailurePolicy::Decision FailurePolicy::rate_limited(const Error& error, MonoTime now) {
  const std::string code = error.code.empty() ? "" : " (" + error.code + ")";
  return {Decision::Action::wait, breaker_.next(now),
          "rows become dead letters faster than dead_letters.burst and per_minute allow; the last "
          "one: " +
              error.message + code +
              "; find what they have in common (outrider dead-letters list)"};
}

void FailurePolicy::topic_failed(std::string topic, Rejection error, MonoTime now) {
  if (topic != failed_topic_) {
    topic_backoff_.reset();
  }
  failed_topic_ = std::move(topic);
  topic_fault_ = std::move(error);
  topic_retry_at_ =
      now +
      (config_.on_topic_error == OnTopicError::dead_letter ? kTopicMemory : topic_backoff_.next());
}

void FailurePolicy::topic_recovered() {
  if (!failed_topic_.empty()) {
    failed_topic_.clear();
    topic_backoff_.reset();
  }
}

void FailurePolicy::park(std::string_view key, const RowPlace& row) {
  // A resumed snapshot may bring the same row at a lower position.
  RowPlace& first = parked_.try_emplace(std::string(key), row).first->second;
  first = std::min(first, row);
}

bool FailurePolicy::follows_parked(std::string_view key, const RowPlace& row) const {
  if (parked_.empty() || key.empty()) {
    return false;
  }
  const auto parked = parked_.find(key);
  return parked != parked_.end() && parked->second < row;
}

}  // namespace outrider
