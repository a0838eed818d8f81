// FailurePolicy decides whether a row that cannot be published waits, becomes a dead letter or
// stops the relay.
//
// Owns the dead-letter rate limit, and the recent errors of topics and routes.
// Thread: loop. Pure. Rules: docs/reference/dead-letters.md.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <unordered_map>

#include "base/backoff.h"
#include "config/config.h"
#include "core/ports/sink.h"
#include "core/relay/destination.h"
#include "core/relay/parked_lanes.h"
#include "core/relay/refusals.h"

namespace outrider {

class FailurePolicy {
 public:
  struct Decision {
    enum class Action : std::uint8_t { dead_letter, wait, stop };
    Action action = Action::dead_letter;
    MonoTime until{};  ///< When a waiting row may be tried again.
    Error why = {};
  };

  /// A cached error of a topic or route. References are valid until an entry is added or removed.
  struct DestinationFault {
    Rejection error;
    MonoTime retry_at{};
  };

  FailurePolicy(const DeadLetterConfig& config, const ParkedLanes& lanes,
                std::uint64_t random_seed);

  /// Decides what happens to a row that can never be published. `can_release` is true if an
  /// operator can unblock parked keys now; it only affects the advice in the message.
  Decision on_poison(std::string_view key, const Error& error, bool can_release, MonoTime now);
  /// Decides what happens to a row whose topic or route has an error.
  Decision on_destination_fault(DestinationFault& fault, std::string_view key, bool can_release,
                                MonoTime now);
  /// True if a row that the broker refuses with this kind of error becomes a dead letter.
  bool dead_letters(ErrorKind kind) const {
    return kind == ErrorKind::poison ? config_.on_poison != OnPoison::stop
                                     : config_.on_topic_error == OnTopicError::dead_letter;
  }
  /// Decides whether such a row may become a dead letter now, or waits at a limit.
  Decision to_dead_letters(std::string_view key, const Error& error, bool can_release,
                           MonoTime now);
  /// Counts a dead letter against the rate limit.
  void dead_lettered() { breaker_.take(); }
  void forget_dead_letters() { breaker_.fill(); }

  /// Caches an error of the record's topic or route. With on_topic_error: dead_letter, the entry's
  /// lifetime counts from the broker's rejection (`refused_at`), not from `now`, so that a
  /// rejection handled late, after a long replay, does not dead-letter other rows.
  DestinationFault& destination_failed(const Record& record, Rejection error, MonoTime refused_at,
                                       MonoTime now);
  /// Returns the cached error of the record's topic or route, or null if the record may be tried.
  DestinationFault* fault_of(const Record& record, MonoTime now) {
    DestinationFault* const of_topic =
        now < topic_faults_end_ ? find_fault(record, FaultScope::topic, now) : nullptr;
    if (of_topic != nullptr || now >= route_faults_end_) return of_topic;
    return find_fault(record, FaultScope::route, now);
  }
  /// Clears the cached errors of a delivered record's topic and route.
  void destination_works(const Record& record);
  /// Resets the retry delay of a failing topic or route, after the broker accepts a record sent
  /// alone.
  void reset_backoff() { backoff_.reset(); }

  bool waits_for_topics() const { return config_.on_topic_error == OnTopicError::wait; }
  bool parks_keys() const { return config_.on_poison == OnPoison::park_key; }
  /// How many further lanes may be parked.
  std::size_t parking_room() const {
    const auto most = static_cast<std::size_t>(config_.parked_keys_max);
    return most - std::min(most, lanes_.size());
  }

 private:
  Decision rate_limited(const Error& error, MonoTime now);
  DestinationFault* find_fault(const Record& record, FaultScope scope, MonoTime now);

  const DeadLetterConfig config_;
  const ParkedLanes& lanes_;
  Breaker breaker_;
  /// The cached errors of topics and routes; at most kDestinationFaultsMax entries.
  std::unordered_map<Destination, DestinationFault> faults_;
  /// When the last cached topic error expires. After that, rows skip the cache look-up.
  MonoTime topic_faults_end_{};
  MonoTime route_faults_end_{};
  Destination last_failed_ = 0;
  Backoff backoff_;  ///< The retry delay of the topic or route that failed last.
};

}  // namespace outrider
