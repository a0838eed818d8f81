// SweepDeferral decides whether the sweeps wait because the stream works off a backlog.
//
// A sweep would then compare rows that the stream has yet to reach, and take the server's time from
// the stream. A stream that is stuck or paused works off nothing. Once a deferral has reached its
// limit, no other begins before a whole round has run. Pure. Thread: loop.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>

#include "base/clock.h"
#include "base/stream_rate.h"

namespace outrider {

class SweepDeferral {
 public:
  using Duration = MonoTime::duration;

  static constexpr std::chrono::minutes kDeferralMax{1};
  /// The limit shrinks with the interval of the rounds, and is kDeferralMax at its default.
  static constexpr int kIntervalsPerDeferral = 12;
  /// A stream that has not advanced for so long stands still. A slow sink causes shorter pauses.
  static constexpr std::chrono::seconds kStandstill{5};

  struct Stream {
    bool has_work_ahead = false;
    std::uint64_t advances = 0;
    /// That of the last transaction when the server sent it; nothing before the first.
    std::optional<std::chrono::duration<double>> transaction_age;
  };

  explicit SweepDeferral(Duration round_interval)
      : limit_(std::min<Duration>(kDeferralMax, round_interval * kIntervalsPerDeferral)) {}

  void observe(const Stream& stream, MonoTime now) {
    if (!stream_ || stream_->advances != stream.advances) advanced_at_ = now;
    stream_ = stream;
  }
  /// The deferral goes on, or a stream that keeps reconnecting would never be swept.
  void forget_stream() { stream_.reset(); }

  bool applies(MonoTime now) const { return works_off_backlog(now) && (!ends_ || now < *ends_); }

  /// A round has left out its sweeps. Returns the time by which the next must begin.
  MonoTime defer(MonoTime now) {
    if (!ends_) ends_ = now + limit_;
    return *ends_;
  }
  /// Whether a round has left out its sweeps since the last whole one.
  bool has_begun() const { return ends_.has_value(); }
  void whole_round_ended() { ends_.reset(); }

 private:
  // The first round comes before the first transaction, so a new stream is presumed to be behind.
  bool works_off_backlog(MonoTime now) const {
    if (!stream_ || !stream_->has_work_ahead || now - advanced_at_ >= kStandstill) return false;
    return !stream_->transaction_age || *stream_->transaction_age > stream_rate::kBacklogAge;
  }

  Duration limit_;
  std::optional<Stream> stream_;
  MonoTime advanced_at_{};
  std::optional<MonoTime> ends_;
};

}  // namespace outrider
