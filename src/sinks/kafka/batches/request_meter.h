// RequestMeter: how fast one broker answers, and so how many batches and producers it should get.
//
// A connection carries five requests, and the broker answers them in turn: where batches queue for
// that, more producers help. But a batch that queues inside a busy broker takes no more records,
// while one that is held back does, so a broker gets little more than it has lately answered within
// a round trip (docs/adr/0031). Thread: loop. Pure.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "outrider/base/clock.h"

namespace outrider {

class RequestMeter {
 public:
  /// So many batches are in flight or waiting for their turn.
  void note_load(std::int64_t batches);
  /// A batch that was due at `due_at` and handed over at `sent_at` is acknowledged.
  void acknowledged(MonoTime due_at, MonoTime sent_at, MonoTime now);
  /// Decides anew when it is time, and forgets what is old.
  void drive(MonoTime now);

  /// Of the fastest batch lately; zero if there was none.
  std::chrono::microseconds round_trip() const { return round_trip_; }
  /// The batches to give one connection: what it carries, and a few that it takes up next.
  std::int64_t connection_batches() const;
  /// The batches in flight that keep the broker busy.
  std::int64_t broker_batches() const;
  /// The most that were ever of use: a new producer costs the brokers more than an idle one.
  std::size_t producers_wanted() const { return producers_; }

 private:
  /// Decides on more producers.
  struct Moment {
    MonoTime since{};
    std::int64_t load = 0;  ///< The highest.
    std::int64_t batches = 0;
    std::chrono::microseconds took{};  ///< All of them together.
  };

  /// Lets the round trip rise again.
  struct Period {
    MonoTime since{};
    std::chrono::microseconds fastest = std::chrono::microseconds::max();
  };

  void end_moment(MonoTime now);

  Moment moment_;
  Period period_;
  std::chrono::microseconds round_trip_{};
  double per_round_trip_ = 0;  ///< Batches answered; rises at once and falls slowly.
  std::int64_t load_ = 0;      ///< Of the last moment.
  std::size_t producers_ = 1;
};

}  // namespace outrider
