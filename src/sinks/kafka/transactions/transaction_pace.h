// TransactionPace: when the open Kafka transaction has been open for long enough.
//
// A delivery.transaction_ms that the user has set is the answer. Otherwise a thin stream is
// committed as soon as it pauses, because readers wait for that, and a dense one every 100 ms.
// Nothing is sent while a transaction ends, so in a backlog it stays open for several times as long
// as the last one took to end (docs/adr/0031). Thread: loop. Pure.
#pragma once

#include <chrono>
#include <cstdint>
#include <utility>

#include "outrider/base/clock.h"
#include "outrider/config/config.h"

namespace outrider {

class TransactionPace {
 public:
  explicit TransactionPace(const DeliveryConfig& config)
      : fixed_(config.transaction_ms), longest_(config.transaction_max_ms) {}

  /// `old`: the event was written long ago.
  void produced(bool old, MonoTime now) {
    backlog_ = old;
    active_at_ = produced_at_ = now;
    produced_in_turn_ = true;
  }
  /// At the start of a turn. Only a whole turn without a record shows that the stream has paused.
  void turn(MonoTime now) {
    if (std::exchange(produced_in_turn_, false)) produced_at_ = now;
  }
  void acknowledged(MonoTime now) { active_at_ = now; }
  /// A transaction that took no more records from `ending_at` on is committed.
  void committed(std::int64_t records, MonoTime ending_at, MonoTime now);

  /// After a lost transaction the next one is short.
  void lost() { ending_took_ = {}; }

  /// For the transaction that has got so many records since `begun`.
  bool over(MonoTime begun, std::int64_t records, MonoTime now) const;
  /// When to ask over() again.
  MonoTime due(MonoTime begun, std::int64_t records) const;

 private:
  MonoTime latest(MonoTime begun) const;

  std::chrono::milliseconds fixed_;
  std::chrono::milliseconds longest_;
  bool backlog_ = false;
  bool was_dense_ = false;  ///< The last transaction.
  bool produced_in_turn_ = false;
  MonoTime produced_at_{};
  MonoTime active_at_{};
  MonoTime committed_at_{};
  MonoTime::duration ending_took_{};
};

}  // namespace outrider
