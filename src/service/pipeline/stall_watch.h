// StallWatch measures how long the oldest pending record has waited for its acknowledgement.
//
// Only the oldest counts, so one stuck partition is a stall although the others are acknowledged. A
// source that drops its records and reads them again has made no progress: the timer keeps running
// unless nothing is pending for kGapMax. Pure. Thread: loop.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "base/clock.h"

namespace outrider {

class StallWatch {
 public:
  static constexpr std::chrono::seconds kGapMax{2};

  struct Sample {
    bool pending = false;
    std::uint64_t transactions = 0;  ///< The number of transactions acknowledged in commit order.
    /// How many rows of the oldest pending transaction are acknowledged, from its first without
    /// gaps.
    std::uint64_t rows = 0;
  };

  /// Updates the stall timer. Call it after each event loop iteration.
  void note(const Sample& sample, MonoTime now);

  /// Returns when the oldest pending record began to wait, or nullopt if none is waiting.
  std::optional<MonoTime> waiting_since() const { return since_; }
  /// Returns when note() must be called to reset the stall timer if still no record is pending.
  std::optional<MonoTime> deadline() const { return gap_ends_; }

 private:
  std::uint64_t transactions_ = 0;
  std::uint64_t rows_ = 0;
  std::optional<MonoTime> since_;
  std::optional<MonoTime> gap_ends_;
};

/// ProgressWatch measures how long a source has had work ahead of it without advancing.
class ProgressWatch {
 public:
  /// `mark` changes with every advance.
  void note(bool work_ahead, std::uint64_t mark, MonoTime now);
  /// Stops the timer until the next note(), which goes on from the time waited so far.
  void suspend(MonoTime now);
  std::optional<MonoTime> waiting_since() const { return since_; }

 private:
  std::uint64_t mark_ = 0;
  MonoTime::duration waited_{};
  std::optional<MonoTime> since_;
};

}  // namespace outrider
