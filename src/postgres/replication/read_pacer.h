// ReadPacer: when the walsender's socket is worth a read.
//
// The walsender writes each message with its own send; a reader that is always waiting is woken for
// each, and wakes the Kafka client for each. So a busy stream is read on a tick, and a quiet one as
// soon as a message is there (docs/internals/design/sources.md). Pure: time comes from the caller.
// Limits: no read is put off by more than the tick, and none while bytes are known to wait.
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
  struct Settings {
    /// Shortens the tick. Zero turns it off.
    std::chrono::microseconds pause_max = stream_rate::kTick;
    std::int64_t busy_per_second = stream_rate::kDenseEventsPerSecond;
  };

  /// The rate is that of the last such time, or of less once the threshold is passed.
  static constexpr std::chrono::milliseconds kWindow{200};
  /// A tick is divided into equal pauses in which at most this much arrives. A Unix socket holds
  /// little more in small messages, and a full socket would hold up the server.
  static constexpr std::int64_t kGatherBytes = 12 * 1024;
  /// libpq takes at least so much in one read; of more, some may be left.
  static constexpr std::size_t kOneReadBytes = 8 * 1024;

  explicit ReadPacer(const Settings& settings)
      : tick_(std::min<std::chrono::microseconds>(settings.pause_max, stream_rate::kTick)),
        busy_in_window_(settings.busy_per_second * kWindow.count() / 1'000) {}

  /// Counts a message with data, which a transaction's begin and commit are too.
  void on_data() { ++counted_.data; }
  void on_transaction() { ++counted_.transactions; }
  void on_keepalive() { ++counted_.keepalives; }

  /// The stream does not count as busy for the present window, whatever its rate.
  void suspend() { is_suspended_ = true; }

  bool pauses() const { return tick_.count() > 0; }
  bool busy() const { return busy_; }

  /// Plain: read when the socket is ready. Paced: read when the pause is over, ready or not.
  bool may_read(MonoTime now, bool ready) const { return next_read_ ? now >= *next_read_ : ready; }

  /// While paced the socket's readiness must not wake anybody.
  bool wants_readiness() const { return !next_read_; }

  std::optional<MonoTime> deadline() const { return next_read_; }

  /// A read found `bytes` waiting, and may have left some of them.
  void on_read(MonoTime now, std::size_t bytes, bool may_have_left) {
    measure(now);
    if (gathered_bytes_ == 0) gathered_bytes_ = static_cast<std::int64_t>(bytes);
    if (may_have_left) {
      next_read_ = now;
      return;
    }
    // After a tick that brought nothing, the next message is read at once.
    next_read_ = busy_ && gathered_bytes_ > 0 ? std::optional(now + pause(now)) : std::nullopt;
    gathered_bytes_ = 0;
    emptied_at_ = now;
  }

  /// For a reason of the caller's, and so not bound by the tick.
  void rest_until(MonoTime time) { next_read_ = time; }

  void reset() { next_read_.reset(); }

 private:
  struct Counted {
    std::int64_t data = 0;
    std::int64_t transactions = 0;
    std::int64_t keepalives = 0;

    /// The begin, row, commit and keepalive of one event come together and wake a reader once. A
    /// commit without events brings a keepalive, and under wal2json a begin and a commit as well.
    std::int64_t wake_ups() const {
      const std::int64_t rows = data - 2 * transactions;
      return std::max({rows, transactions, keepalives});
    }
  };

  void measure(MonoTime now) {
    const MonoTime::duration passed = now - counted_from_;
    const std::int64_t wake_ups = counted_.wake_ups();
    if (passed < kWindow && wake_ups <= busy_in_window_) return;
    busy_ = pauses() && !is_suspended_ && kWindow * wake_ups > passed * busy_in_window_;
    is_suspended_ = false;
    counted_ = {};
    counted_from_ = now;
  }

  std::chrono::microseconds pause(MonoTime now) const {
    constexpr std::chrono::microseconds kShortestSample{100};
    const auto gathered_for = std::max<MonoTime::duration>(now - emptied_at_, kShortestSample);
    const std::int64_t bytes_in_tick = gathered_bytes_ * tick_ / gathered_for;
    return tick_ / (1 + bytes_in_tick / kGatherBytes);
  }

  std::chrono::microseconds tick_;
  std::int64_t busy_in_window_;
  bool busy_ = false;
  bool is_suspended_ = false;
  Counted counted_;
  MonoTime counted_from_{};
  std::optional<MonoTime> next_read_;
  MonoTime emptied_at_{};
  std::int64_t gathered_bytes_ = 0;  ///< What the first read since then found.
};

}  // namespace outrider
