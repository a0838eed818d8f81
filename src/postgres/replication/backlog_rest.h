// BacklogRest: when to leave a walsender that works off a backlog alone for a moment.
//
// While our receive window is open each of its messages is a packet, and it pays for every
// packet. While the window is full the kernel merges them. So when the reader has caught up
// with a server that is itself behind, it rests until a queue has formed again
// (docs/internals/design/sources.md). Pure: time comes from the caller. Limits: one rest for
// kQueueBytes at most, none above kRestMax.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "base/clock.h"
#include "base/stream_rate.h"

namespace outrider {

class BacklogRest {
 public:
  /// For SO_RCVBUF, and what Linux grants by default. A buffer that grows by itself is never full.
  static constexpr int kReceiveBufferBytes = 208 * 1024;
  /// A rest lasts until so much has come: well above the window, and below what Linux lets a sender
  /// queue by default (net.ipv4.tcp_wmem), so that the server need not wait.
  static constexpr std::int64_t kQueueBytes = 1024 * 1024;
  static constexpr std::chrono::microseconds kRestMax{100'000};
  /// So many reads in a row that leave nothing behind: the server has no queue either.
  static constexpr int kShortReads = 4;
  /// A short read finds far less than a full window, but up to several times what one of
  /// ReadPacer's pauses is meant to gather.
  static constexpr std::size_t kShortReadBytes = std::size_t{64} * 1024;

  /// A transaction begins that the server has sent this long after its commit.
  void on_transaction(std::chrono::duration<double> age) {
    behind_ = age > stream_rate::kBacklogAge;
  }

  /// A read found `waiting` bytes, and messages of `taken` bytes were handed on since the last one.
  /// How long to rest; zero: not at all.
  std::chrono::microseconds on_read(MonoTime now, std::size_t waiting, std::size_t taken) {
    bytes_ += static_cast<std::int64_t>(taken);
    short_reads_ = waiting > kShortReadBytes ? 0 : std::min(short_reads_ + 1, kShortReads);
    if (!behind_ || short_reads_ < kShortReads || bytes_ < kQueueBytes) {
      return {};
    }
    const auto rest = std::chrono::duration_cast<std::chrono::microseconds>(
        (now - rested_at_) * (double{kQueueBytes} / static_cast<double>(bytes_)));
    rested_at_ = now;
    bytes_ = short_reads_ = 0;
    return std::min(rest, kRestMax);
  }

 private:
  bool behind_ = false;
  int short_reads_ = 0;
  MonoTime rested_at_{};
  std::int64_t bytes_ = 0;  ///< Since then.
};

}  // namespace outrider
