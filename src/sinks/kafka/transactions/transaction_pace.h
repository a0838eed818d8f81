// TransactionPace: when the open Kafka transaction has been open for long enough.
//
// A delivery.transaction_ms that the user has set is the answer. Otherwise a thin stream is
// committed as soon as it pauses, because readers wait for that, and a dense one at its first pause
// 100 ms after the last transaction began to end. Nothing is sent while a transaction ends, so in a
// backlog it stays open for several times as long as the last one took to end (docs/adr/0031).
// Thread: loop. Pure.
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
  /// At the start of a turn. Only a whole turn without a record shows that the stream has paused.
  void turn(MonoTime now) {
    if (std::exchange(produced_in_turn_, false)) produced_at_ = now;
  }
  void acknowledged(MonoTime now) { active_at_ = now; }
  /// A transaction that took no more records from `ending_at` on is committed.
  void committed(MonoTime ending_at, MonoTime now);

  /// After a lost transaction the next one is short.
  void lost() { ending_took_ = {}; }

  /// For the transaction that got its first record at `begun`.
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
  MonoTime ending_at_{};  ///< Of the last transaction.
  MonoTime::duration ending_took_{};
};

}  // namespace outrider
