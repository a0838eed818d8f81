#include "core/relay/failure_policy.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace outrider {
namespace {

constexpr std::chrono::milliseconds kTopicFirst{1'000};
constexpr std::chrono::milliseconds kTopicMax{30'000};
/// After a topic or route fails, its rows are dead-lettered for this long without a send attempt.
constexpr std::chrono::milliseconds kTopicMemory{10'000};
/// The most topic and route errors to cache. Evicting one only costs another send attempt.
constexpr std::size_t kDestinationFaultsMax = 4'096;
/// How often a row that waits at the dead_letters.parked_keys_max limit is retried. It has to poll,
/// because releasing a parked key does not wake the event loop.
constexpr std::chrono::milliseconds kParkedPoll{100};

}  // namespace

FailurePolicy::FailurePolicy(const DeadLetterConfig& config, const ParkedLanes& lanes,
                             std::uint64_t random_seed)
    : config_(config),
      lanes_(lanes),
      breaker_(config.burst, config.per_minute),
      backoff_(kTopicFirst, kTopicMax, random_seed) {}

FailurePolicy::Decision FailurePolicy::on_poison(std::string_view key, const Error& error,
                                                 bool can_release, MonoTime now) {
  if (config_.on_poison == OnPoison::stop) {
    return {Decision::Action::stop};
  }
  return to_dead_letters(key, error, can_release, now);
}

FailurePolicy::Decision FailurePolicy::to_dead_letters(std::string_view key, const Error& error,
                                                       bool can_release, MonoTime now) {
  if (!breaker_.allows(now)) {
    return rate_limited(error, now);
  }
  if (parks_keys() && !key.empty() && parking_room() == 0) {
    const char* way_out = can_release
                              ? "release some (\"outrider dead-letters release KEY\"), or raise it "
                                "and run \"outrider reload\""
                              : "raise it and run \"outrider reload\"; none can be released before "
                                "this row";
    return {
        Decision::Action::wait, now + kParkedPoll,
        transient(std::to_string(lanes_.size()) +
                  " keys are parked, the limit set by dead_letters.parked_keys_max: " + way_out)};
  }
  return {Decision::Action::dead_letter};
}

FailurePolicy::Decision FailurePolicy::on_destination_fault(DestinationFault& fault,
                                                            std::string_view key, bool can_release,
                                                            MonoTime now) {
  switch (config_.on_topic_error) {
    case OnTopicError::wait:
      return {Decision::Action::wait, fault.retry_at, on_side(ErrorSide::sink, fault.error)};
    case OnTopicError::stop:
      return {Decision::Action::stop};
    case OnTopicError::dead_letter:
      break;
  }
  if (!breaker_.allows(now)) {
    // The dead-letter rate limit makes this row wait. Expire the cached topic error by the end of
    // that wait, so that the row is resent: the topic may have recovered by then.
    fault.retry_at = std::min(fault.retry_at, breaker_.next(now));
  }
  return to_dead_letters(key, fault.error, can_release, now);
}

FailurePolicy::Decision FailurePolicy::rate_limited(const Error& error, MonoTime now) {
  return {Decision::Action::wait, breaker_.next(now),
          transient("rows become dead letters faster than dead_letters.burst and per_minute allow; "
                    "the last one: " +
                        error.message,
                    "find what they have in common (\"outrider dead-letters list\")", error.code)};
}

FailurePolicy::DestinationFault& FailurePolicy::destination_failed(const Record& record,
                                                                   Rejection error,
                                                                   MonoTime refused_at,
                                                                   MonoTime now) {
  const Destination destination = destination_of(record, error.scope);
  if (destination != std::exchange(last_failed_, destination)) {
    backoff_.reset();
  }
  if (faults_.size() >= kDestinationFaultsMax) {
    faults_.clear();
  }
  const MonoTime retry_at = config_.on_topic_error == OnTopicError::dead_letter
                                ? refused_at + kTopicMemory
                                : now + backoff_.next();
  MonoTime& end = error.scope == FaultScope::topic ? topic_faults_end_ : route_faults_end_;
  end = std::max(end, retry_at);
  return faults_[destination] = {std::move(error), retry_at};
}

FailurePolicy::DestinationFault* FailurePolicy::find_fault(const Record& record, FaultScope scope,
                                                           MonoTime now) {
  const auto found = faults_.find(destination_of(record, scope));
  return found != faults_.end() && now < found->second.retry_at ? &found->second : nullptr;
}

void FailurePolicy::destination_works(const Record& record) {
  faults_.erase(destination_of(record, FaultScope::topic));
  faults_.erase(destination_of(record, FaultScope::route));
}

}  // namespace outrider
