// BatchLimit adapts the size of polled batches so that each is acknowledged within hold_max_ms.
//
// Otherwise, on a slow link or with a hot key, every full batch would time out and be released, and
// some of its rows would be sent twice. It runs on the event loop thread and does no I/O.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "outrider/base/clock.h"

namespace outrider {

class BatchLimit {
 public:
  BatchLimit(std::int64_t rows_max, std::chrono::milliseconds hold_max)
      : rows_max_(rows_max), hold_max_(hold_max), rows_(rows_max) {}

  std::int64_t rows() const { return rows_; }

  /// Sizes the next batch to be acknowledged in about half of the batch timeout, `hold_max`. The
  /// size at most doubles.
  void acknowledged(std::int64_t rows, MonoTime::duration took) {
    if (took > hold_max_ / 2) {
      rows_ = std::max<std::int64_t>(rows * (hold_max_ / 2) / took, 1);
    } else if (took < hold_max_ / 4) {
      rows_ = std::clamp(2 * rows, rows_, rows_max_);
    }
  }

  /// Shrinks the batch after a timeout. If a single row or the broker caused the timeout, restores
  /// the maximum size instead, because a small batch would only delay the other rows.
  void overdue(std::int64_t rows, bool broker_at_fault) {
    rows_ = rows <= 1 || broker_at_fault ? rows_max_ : std::max<std::int64_t>(rows / 8, 1);
  }

 private:
  std::int64_t rows_max_;
  std::chrono::milliseconds hold_max_;
  std::int64_t rows_;
};

}  // namespace outrider
