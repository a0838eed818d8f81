// BatchPace: how long queued records wait for company before their batches go.
//
// A request costs the broker nearly the same however small it is, and librdkafka needs one for each
// partition. So a thin stream is sent at once, a dense one every few milliseconds, and a backlog,
// whose latency does not matter, when its batches are large (docs/adr/0031). Thread: loop. Pure.
#pragma once

#include <chrono>
#include <cstdint>
#include <utility>

#include "outrider/base/clock.h"

namespace outrider {

class BatchPace {
 public:
  /// What is worth a request.
  static constexpr std::int64_t kBatchBytes = std::int64_t{32} * 1024;

  struct Queued {
    std::int64_t bytes = 0;
    std::int64_t busy_partitions = 0;
    std::chrono::microseconds round_trip{};
  };

  /// Without `gathers_live`, only a backlog waits.
  explicit BatchPace(bool gathers_live) : gathers_live_(gathers_live) {}

  /// `old`: the event was written long ago.
  void added(bool old, MonoTime now);
  /// Before due() is asked in a turn. The time that the last turn took is no silence.
  void turn(MonoTime now) {
    if (std::exchange(added_in_turn_, false)) added_at_ = now;
  }
  /// Off: no record comes until some are acknowledged.
  void set_reading(bool on) { reading_ = on; }
  void sent(MonoTime now) { sent_at_ = now; }

  /// Throughput is all that matters.
  bool backlog() const { return old_ && dense_; }
  MonoTime due(const Queued& queued) const;

 private:
  bool gathers_live_;
  bool reading_ = false;
  bool old_ = false;
  bool dense_ = false;
  bool was_slow_ = false;  ///< The last count; one alone may have been held up by the broker.
  bool added_in_turn_ = false;
  std::int64_t records_ = 0;  ///< Since `counted_from_`.
  MonoTime counted_from_{};
  MonoTime added_at_{};
  MonoTime sent_at_{};
};

}  // namespace outrider
