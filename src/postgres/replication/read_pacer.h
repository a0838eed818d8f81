// ReadPacer: when the walsender's socket is worth a read.
//
// The walsender writes each message with its own send; a reader that is always waiting is woken for
// each, and wakes the Kafka client for each. So a dense stream is read after the pause in which
// kGatherBytes come together, and a thin one as soon as a message is there
// (docs/internals/design/sources.md). Pure: time comes from the caller. Limits: no read is put off
// by more than `pause_max`, and none while bytes are known to wait; zero never pauses.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/clock.h"
#include "base/stream_rate.h"

namespace outrider {

class ReadPacer {
 public:
  /// The rate is that of the last such time.
  static constexpr std::chrono::microseconds kWindow{20'000};
  static constexpr std::int64_t kDenseBytesPerMs =
      stream_rate::kDenseEventsPerSecond * stream_rate::kEventWireBytes / 1'000;
  static constexpr std::int64_t kGatherBytes = 4 * 1024;
  /// libpq takes at least so much in one read; of more, some may be left.
  static constexpr std::size_t kOneReadBytes = 8 * 1024;

  explicit ReadPacer(std::chrono::microseconds pause_max) : pause_max_(pause_max) {}

  /// Plain: read when the socket is ready. Paced: read when the pause is over, ready or not.
  bool may_read(MonoTime now, bool ready) const { return next_read_ ? now >= *next_read_ : ready; }

  /// While paced the socket's readiness must not wake anybody.
  bool wants_readiness() const { return !next_read_; }

  std::optional<MonoTime> deadline() const { return next_read_; }

  /// A read found `bytes` waiting.
  void on_read(MonoTime now, std::size_t bytes) {
    measure(now, bytes);
    if (bytes > kOneReadBytes) {
      next_read_ = now;
    } else if (bytes > 0 && pause_.count() > 0) {
      next_read_ = now + pause_;
    } else {
      reset();
    }
  }

  bool pauses() const { return pause_max_.count() > 0; }

  /// For a reason of the caller's, and so not bound by `pause_max`.
  void rest_until(MonoTime time) { next_read_ = time; }

  void reset() { next_read_.reset(); }

 private:
  void measure(MonoTime now, std::size_t bytes) {
    const auto passed = std::chrono::duration_cast<std::chrono::microseconds>(now - window_start_);
    if (passed >= kWindow) {
      const std::int64_t per_ms = window_bytes_ * 1'000 / passed.count();
      pause_ = per_ms < kDenseBytesPerMs
                   ? std::chrono::microseconds(0)
                   : std::min(pause_max_, std::chrono::microseconds(kGatherBytes * 1'000 / per_ms));
      window_start_ = now;
      window_bytes_ = 0;
    }
    window_bytes_ += static_cast<std::int64_t>(bytes);
  }

  std::chrono::microseconds pause_max_;
  std::chrono::microseconds pause_{0};
  std::optional<MonoTime> next_read_;
  MonoTime window_start_{};
  std::int64_t window_bytes_ = 0;
};

}  // namespace outrider
