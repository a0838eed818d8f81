// RequestMeter measures one broker's response time, and decides from it how many batches to keep in
// flight and how many producers to use.
//
// A connection carries five requests, which the broker answers in order, so more producers help
// when batches queue for a connection. But a batch that waits in the relay can still take more
// records, unlike one that waits inside a busy broker. So the in-flight limit is only a little
// above the number of batches recently acknowledged per round trip
// (docs/internals/design/kafka.md). Thread: loop. Pure.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "base/clock.h"

namespace outrider {

class RequestMeter {
 public:
  /// Records the number of batches that are in flight or waiting.
  void note_load(std::int64_t batches);
  /// Records the latency of an acknowledged batch, ready at `due_at` and sent at `sent_at`.
  void acknowledged(MonoTime due_at, MonoTime sent_at, MonoTime now);
  /// Updates the estimates when a sampling interval has ended. `ticks` means that batches go, and
  /// their reports are read, on the tick of a busy stream.
  void drive(MonoTime now, bool ticks = false);

  /// The round trip of the fastest recent batch, or zero if there was none.
  std::chrono::microseconds round_trip() const { return round_trip_; }
  /// Returns how many batches to give one connection: its in-flight limit plus a few to queue.
  std::int64_t connection_batches() const;
  /// Returns how many in-flight batches it takes to keep the broker busy.
  std::int64_t broker_batches() const;
  /// Returns how many producers to use. The number never drops, because a new producer costs the
  /// brokers more than an idle one.
  std::size_t producers_wanted() const { return producers_; }

 private:
  /// The batch statistics of one short sampling interval, used to decide whether to add producers.
  struct Moment {
    MonoTime since{};
    std::int64_t load = 0;  ///< The peak number of batches in flight or waiting.
    std::int64_t batches = 0;
    std::chrono::microseconds took{};  ///< The summed latency of the acknowledged batches.
  };

  /// The fastest round trip of one long sampling interval. It replaces the round-trip estimate when
  /// the interval ends, so that the estimate can also rise.
  struct Period {
    MonoTime since{};
    std::chrono::microseconds fastest = std::chrono::microseconds::max();
  };

  void end_moment(MonoTime now, bool ticks);
  bool lacks_connections(bool ticks);

  Moment moment_;
  Period period_;
  std::chrono::microseconds round_trip_{};
  /// The estimate of batches acknowledged per round trip, which rises at once and decays slowly.
  double per_round_trip_ = 0;
  std::int64_t load_ = 0;  ///< The peak number of outstanding batches in the last sample.
  int late_moments_ = 0;   ///< Those in a row whose batches were late.
  std::size_t producers_ = 1;
};

}  // namespace outrider
