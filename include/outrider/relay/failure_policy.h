// FailurePolicy: whether a row that cannot be published waits, becomes a dead letter or stops the
// relay.
//
// Owns the dead-letter rate limit, the recent faults of topics and routes, and the parked keys.
// Thread: loop. Pure. Rules: docs/DEAD_LETTERS.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <unordered_map>

#include "outrider/base/backoff.h"
#include "outrider/config/config.h"
#include "outrider/ports/sink.h"
#include "outrider/relay/destination.h"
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

  /// Of a topic or a route. A reference is valid until the next fault is added or removed.
  struct DestinationFault {
    Rejection error;
    MonoTime retry_at{};
  };

  FailurePolicy(const DeadLetterConfig& config, std::uint64_t random_seed);

  /// The fault is the row's own. `can_release`: an operator could release a parked key now.
  Decision on_poison(std::string_view key, const Error& error, bool can_release, MonoTime now);
  /// The fault is that of the row's topic or route.
  Decision on_destination_fault(DestinationFault& fault, std::string_view key, bool can_release,
                                MonoTime now);
  /// Counts against the rate limit.
  void dead_lettered() { breaker_.take(); }

  /// A refusal that is old by `now`, as after a long replay, makes no other row a dead letter.
  DestinationFault& destination_failed(const Record& record, Rejection error, MonoTime refused_at,
                                       MonoTime now);
  /// The record's topic or route failed so recently that it is not tried now; else null.
  DestinationFault* fault_of(const Record& record, MonoTime now) {
    DestinationFault* const of_topic =
        now < topic_faults_end_ ? find_fault(record, FaultScope::topic, now) : nullptr;
    if (of_topic != nullptr || now >= route_faults_end_) return of_topic;
    return find_fault(record, FaultScope::route, now);
  }
  /// This record was delivered, so its topic and route work.
  void destination_works(const Record& record);
  /// A record that was sent alone got through.
  void reset_backoff() { backoff_.reset(); }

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
  Decision to_dead_letters(std::string_view key, const Error& error, bool can_release,
                           MonoTime now);
  Decision rate_limited(const Error& error, MonoTime now);
  DestinationFault* find_fault(const Record& record, FaultScope scope, MonoTime now);

  const DeadLetterConfig config_;
  Breaker breaker_;
  std::unordered_map<Destination, DestinationFault> faults_;  ///< Bounded, see the .cc.
  MonoTime topic_faults_end_{};  ///< No fault of a topic lasts longer, so none is looked up then.
  MonoTime route_faults_end_{};
  Destination last_failed_ = 0;
  Backoff backoff_;                                      ///< Of `last_failed_`.
  std::map<std::string, RowPlace, std::less<>> parked_;  ///< With the first parked row.
};

}  // namespace outrider
