// WritePace decides when a position is stored: with the receipts, or else in the checkpoint.
//
// A write costs the server a transaction, and what is not written repeats after a crash. A write to
// the source is itself WAL that the slot has to pass, so an idle pipeline never runs out of
// positions to store; it stores them ever more rarely. Pure. Thread: loop.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>

#include "base/clock.h"
#include "config/config.h"

namespace outrider {

class WritePace {
 public:
  static constexpr std::uint64_t kEventsPerWrite = 100;
  static constexpr std::chrono::milliseconds kIntervalMin{100};
  static constexpr std::chrono::milliseconds kIntervalMax{1'000};
  static constexpr int kIdleIntervalsMax = 10;
  /// More WAL than the idle writes of some pipelines can cause, even with full-page images.
  static constexpr std::uint64_t kForeignBytes = 64 * std::uint64_t{1'024};

  /// What has accumulated since the last write.
  struct Unwritten {
    std::uint64_t events = 0;
    bool has_receipts = false;
    std::uint64_t wal_bytes = 0;
    bool is_awaited = false;  ///< The reconciliation or the clean-up waits for the position.

    bool is_idle() const {
      return events == 0 && !has_receipts && !is_awaited && wal_bytes < kForeignBytes;
    }
  };

  /// `writes`: how many transactions on the source it takes to store one position.
  explicit WritePace(const SourceConfig& source, int writes = 1)
      : usual_(std::clamp(std::chrono::milliseconds(source.watch_interval_ms), kIntervalMin,
                          kIntervalMax)),
        idle_intervals_max_(writes * kIdleIntervalsMax) {
    if (source.names_confirm_interval) {
      named_.emplace(std::min(source.confirm_interval_ms, source.status_interval_ms));
    }
  }

  std::optional<MonoTime> due(const Unwritten& work) const {
    if (!work.has_receipts && work.wal_bytes == 0) return std::nullopt;
    if (named_ && (work.events > 0 || work.has_receipts)) return written_at_ + *named_;
    if (work.events >= kEventsPerWrite || work.is_awaited) return written_at_ + kIntervalMin;
    const auto interval = usual_ * (work.is_idle() ? idle_intervals_ : 1);
    return written_at_ + std::max(interval, named_.value_or(interval));
  }

  void written(const Unwritten& work, MonoTime now) {
    written_at_ = now;
    idle_intervals_ = work.is_idle() ? std::min(2 * idle_intervals_, idle_intervals_max_) : 1;
  }

 private:
  std::chrono::milliseconds usual_;
  int idle_intervals_max_;
  std::optional<std::chrono::milliseconds> named_;  ///< source.confirm_interval_ms, if it is set.
  MonoTime written_at_{};
  int idle_intervals_ = 1;
};

}  // namespace outrider
