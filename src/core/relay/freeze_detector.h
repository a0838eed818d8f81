// FreezeDetector detects that the process was suspended (SIGSTOP, a paused machine).
//
// Time spent computing does not count as a freeze. A freeze makes the relay reconnect, so a row
// that is slow to process would otherwise be replayed forever. Thread: loop. Pure.
#pragma once

#include <algorithm>
#include <chrono>
#include <optional>

#include "base/clock.h"

namespace outrider {

class FreezeDetector {
 public:
  explicit FreezeDetector(std::chrono::milliseconds threshold) : threshold_(threshold) {}

  /// Records the cumulative CPU time of this thread.
  void note_work(std::chrono::nanoseconds worked) { worked_ = worked; }

  /// Records when the next event loop iteration is due. Called at the end of each iteration.
  void expect_turn(std::optional<MonoTime> deadline, MonoTime now) {
    due_ = deadline ? std::optional(std::max(*deadline, now)) : std::nullopt;
  }

  /// Returns how late this event loop iteration is, if only a suspended process can explain the
  /// delay.
  std::optional<std::chrono::seconds> frozen_for(MonoTime now) {
    const auto allowed = threshold_ + kSlowdownMax * (worked_ - worked_before_);
    worked_before_ = worked_;
    if (!due_ || now - *due_ <= allowed) {
      return std::nullopt;
    }
    return std::chrono::duration_cast<std::chrono::seconds>(now - *due_);
  }

 private:
  /// A delay of up to this many times the CPU time used is not a freeze: on a busy machine or in a
  /// throttled container, a thread may get only a twentieth of a processor.
  static constexpr int kSlowdownMax = 20;

  const std::chrono::milliseconds threshold_;
  std::optional<MonoTime> due_;
  std::chrono::nanoseconds worked_{0};
  std::chrono::nanoseconds worked_before_{0};
};

}  // namespace outrider
