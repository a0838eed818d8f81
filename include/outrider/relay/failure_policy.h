// FailurePolicy: whether a row that cannot be published waits, becomes a dead letter or stops the
// relay.
//
// Owns the dead-letter rate limit, the last fault of a topic, and the parked keys. Thread: loop.
// Pure. Rules: docs/DEAD_LETTERS.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "outrider/base/backoff.h"
#include "outrider/config/config.h"
#include "outrider/ports/sink.h"
#include "outrider/relay/refusals.h"

namespace outrider {

class FailurePolicy {
 public:
  struct Decision {
    enum class Action : std::uint8_t { dead_letter, wait, stop };
    Action action = Action::dead_letter;
    MonoTime until{};  ///< Of a wait.
    std::string why = {};
  };

  FailurePolicy(const DeadLetterConfig& config, std::uint64_t random_seed);

  /// The fault is the row's own. `can_release`: an operator could release a parked key now.
  Decision on_poison(std::string_view key, const Error& error, bool can_release, MonoTime now);
  /// The row's topic is the one of topic_fault().
  Decision on_topic_fault(MonoTime now);
  /// Counts against the rate limit.
  void dead_lettered() { breaker_.take(); }

  void topic_failed(std::string topic, Rejection error, MonoTime now);
  /// A record that was sent alone got through.
  void topic_recovered();
  /// The topic failed so recently that it is not tried now.
  bool topic_is_failing(std::string_view topic, MonoTime now) const {
    return topic == failed_topic_ && now < topic_retry_at_;
  }
  const Rejection& topic_fault() const { return topic_fault_; }

  bool parks_keys() const { return config_.on_poison == OnPoison::park_key; }
  void park(std::string_view key, const RowPlace& row);
  /// As the store has it; a key that is parked already stays as it is.
  void restore_parked(const std::string& key, const RowPlace& first) {
    parked_.emplace(key, first);
  }
  void release(const std::string& key) { parked_.erase(key); }
  void release_all() { parked_.clear(); }
  /// An earlier row of the key is parked.
  bool follows_parked(std::string_view key, const RowPlace& row) const;
  std::size_t parked_keys() const { return parked_.size(); }

 private:
  Decision rate_limited(const Error& error, MonoTime now);

  const DeadLetterConfig config_;
  Breaker breaker_;
  std::string failed_topic_;
  Rejection topic_fault_;
  MonoTime topic_retry_at_{};
  Backoff topic_backoff_;
  std::map<std::string, RowPlace, std::less<>> parked_;  ///< With the first parked row.
};

}  // namespace outrider
