// TransactionPace decides when the open Kafka transaction is committed.
//
// An explicit delivery.transaction_ms takes precedence. Otherwise a low-rate stream is committed as
// soon as it pauses, because consumers wait for the commit, and a high-rate stream at its first
// pause 20 to 100 ms after the previous commit began: the sooner, the less that commit took. New
// records wait while a commit flushes its batches, so in a backlog a transaction stays open several
// times as long as the previous commit took (docs/internals/design/kafka.md). Thread: loop. Pure.
#pragma once

#include <chrono>
#include <utility>

#include "base/clock.h"
#include "base/stream_rate.h"
#include "config/config.h"

namespace outrider {

class TransactionPace {
 public:
  explicit TransactionPace(const DeliveryConfig& config)
      : fixed_(config.transaction_ms), longest_(config.transaction_max_ms) {}

  void produced(StreamRate rate, MonoTime now) {
    rate_ = rate;
    active_at_ = produced_at_ = now;
    produced_in_turn_ = true;
  }
  /// Call at the start of each event-loop iteration. An iteration in which no record is produced
  /// counts as a pause in the stream, at which the transaction may be committed.
  void turn(MonoTime now) {
    if (std::exchange(produced_in_turn_, false)) produced_at_ = now;
  }
  void acknowledged(MonoTime now) { active_at_ = now; }
  /// Records the commit of a transaction that stopped taking records at `ending_at`.
  void committed(MonoTime ending_at, MonoTime now);

  /// Call when a transaction fails. It forgets the last commit's duration, which would otherwise
  /// keep the next transaction open longer.
  void lost() { ending_took_ = {}; }

  /// Whether the transaction that got its first record at `begun` should end now.
  bool over(MonoTime begun, MonoTime now) const;
  /// Returns when the transaction that began at `begun` should commit if no more records arrive.
  MonoTime due(MonoTime begun) const;

 private:
  MonoTime latest(MonoTime begun) const;

  std::chrono::milliseconds fixed_;
  std::chrono::milliseconds longest_;
  StreamRate rate_ = StreamRate::thin;
  bool produced_in_turn_ = false;
  MonoTime produced_at_{};
  MonoTime active_at_{};
  MonoTime ending_at_{};  ///< When the last transaction stopped taking records.
  MonoTime::duration ending_took_{};
};

}  // namespace outrider
