// StallWatch: since when the oldest pending record has waited for its acknowledgement.
//
// Only the oldest counts, so one stuck partition is a stall although the others are acknowledged.
// A source that drops its records and reads them again has made no progress: the time runs on
// unless nothing is pending for kGapMax. Pure. Thread: loop.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "outrider/base/clock.h"

namespace outrider {

class StallWatch {
 public:
  static constexpr std::chrono::seconds kGapMax{2};

  struct Sample {
    bool pending = false;
    std::uint64_t transactions = 0;  ///< Acknowledged so far, in commit order.
    std::uint64_t rows = 0;          ///< The acknowledged leading rows of the next transaction.
  };

  /// Call this after each turn of the loop.
  void note(const Sample& sample, MonoTime now);

  /// Returns nothing while no record waits.
  std::optional<MonoTime> waiting_since() const { return since_; }
  /// When note() is due even if nothing happens.
  std::optional<MonoTime> deadline() const { return gap_ends_; }

 private:
  std::uint64_t transactions_ = 0;
  std::uint64_t rows_ = 0;
  std::optional<MonoTime> since_;
  std::optional<MonoTime> gap_ends_;
};

}  // namespace outrider
