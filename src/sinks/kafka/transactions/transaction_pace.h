// TransactionPace decides when the open Kafka transaction is committed.
//
// An explicit delivery.transaction_ms takes precedence. Otherwise a thin stream is committed as
// soon as it pauses, because consumers wait for the commit, and a dense one at its first pause 100
// ms after the last transaction began to end. While a transaction ends, its batches are still sent
// but new records wait, so in a backlog it stays open several times as long as the last one took to
// end (docs/adr/0031). Thread: loop. Pure.
#pragma once

#include <chrono>
#include <utility>

#include "outrider/base/clock.h"
#include "outrider/base/stream_rate.h"
#include "outrider/config/config.h"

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
  /// Called at the start of a turn. Only a whole turn without a record counts as a pause.
  void turn(MonoTime now) {
    if (std::exchange(produced_in_turn_, false)) produced_at_ = now;
  }
  void acknowledged(MonoTime now) { active_at_ = now; }
  /// Records the commit of a transaction that stopped taking records at `ending_at`.
  void committed(MonoTime ending_at, MonoTime now);

  /// After a lost transaction the next one is short.
  void lost() { ending_took_ = {}; }

  /// Whether the transaction that got its first record at `begun` should end now.
  bool over(MonoTime begun, MonoTime now) const;
  /// When to ask over() again.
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
