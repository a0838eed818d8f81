// RequestPace limits the requests in flight after throttling and failures.
//
// A failure halves the number of concurrent requests allowed and starts a backoff; each success
// raises the number by one. Failures of concurrent requests count as one. The class does no I/O.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/backoff.h"
#include "base/clock.h"

namespace outrider {

class RequestPace {
 public:
  RequestPace(std::size_t requests_max, std::uint64_t seed, std::size_t requests_min = 1)
      : min_(std::min(requests_min, requests_max)),
        max_(requests_max),
        window_(requests_max),
        backoff_(std::chrono::milliseconds(25), std::chrono::seconds(2), seed) {}

  /// Returns how many requests may be in flight, which is zero during a backoff.
  std::size_t window() const { return pause_end_ ? 0 : window_; }
  std::optional<MonoTime> pause_end() const { return pause_end_; }
  /// The number of failures since the last success.
  std::uint32_t setbacks() const { return backoff_.failures(); }
  /// Returns a counter that increases whenever a failure starts a backoff. Save it when a request
  /// starts and pass it to set_back() or succeed(), so that concurrent failures count only once.
  std::uint64_t round() const { return round_; }

  void advance(MonoTime now) {
    if (pause_end_ && now >= *pause_end_) pause_end_.reset();
  }

  /// The backoff is this many times longer after an authentication failure, because a retry seldom
  /// succeeds and each retry fetches the credentials again.
  static constexpr int kRefusedLoginFactor = 8;

  void set_back(std::uint64_t round, MonoTime now, bool refused_login = false) {
    if (round != round_) return;
    ++round_;
    window_ = std::max(window_ / 2, min_);
    pause_until(now + backoff_.next() * (refused_login ? kRefusedLoginFactor : 1));
  }

  void pause_until(MonoTime end) { pause_end_ = std::max(end, pause_end_.value_or(end)); }

  void succeed(std::uint64_t round) {
    backoff_.reset();
    if (round == round_) window_ = std::min(window_ + 1, max_);
  }

 private:
  std::size_t min_;
  std::size_t max_;
  std::size_t window_;
  Backoff backoff_;
  std::uint64_t round_ = 0;
  std::optional<MonoTime> pause_end_;
};

}  // namespace outrider
