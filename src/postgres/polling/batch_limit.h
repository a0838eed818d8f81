// BatchLimit adapts the size of polled batches so that each is acknowledged within hold_max_ms.
//
// Otherwise, on a slow link or with a hot key, every full batch would time out and be released, and
// some of its rows would be sent twice. Unless the user has set their size, batches also grow in a
// backlog. It runs on the event loop thread and does no I/O.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "base/clock.h"

namespace outrider {

class BatchLimit {
 public:
  static constexpr std::int64_t kUsualRows = 200;
  static constexpr std::int64_t kGrownRowsMax = 4'000;
  /// Only a batch that is acknowledged this fast grows. With a slower sink a larger one would gain
  /// little, and a crash would repeat more.
  static constexpr std::chrono::milliseconds kBrisk{250};

  /// A `rows_max` of 0 lets batches grow.
  BatchLimit(std::int64_t rows_max, std::chrono::milliseconds hold_max)
      : grows_(rows_max == 0),
        usual_(grows_ ? kUsualRows : rows_max),
        hold_max_(hold_max),
        rows_(usual_) {}

  std::int64_t rows() const { return rows_; }
  bool has_grown() const { return rows_ > usual_; }

  /// Sizes the next batch to be acknowledged in about half of the batch timeout, `hold_max`.
  /// `is_bulky`: the batch took more memory than a grown one may.
  void acknowledged(std::int64_t rows, MonoTime::duration took, bool is_bulky = false) {
    if (took > hold_max_ / 2) {
      rows_ = std::clamp<std::int64_t>(rows * (hold_max_ / 2) / took, 1, usual_);
    } else if (grows_ && rows >= usual_) {
      const bool rises = !is_bulky && took < std::min(kBrisk, hold_max_ / 8);
      rows_ = std::clamp(rises ? 4 * rows : rows / 2, usual_, kGrownRowsMax);
    } else if (has_grown()) {
      rows_ = usual_;
    } else if (took < hold_max_ / 4) {
      rows_ = std::clamp(2 * rows, rows_, usual_);
    }
  }

  /// Shrinks the batch after a timeout. If a single row or the broker caused the timeout, restores
  /// the usual size instead, because a small batch would only delay the other rows.
  void overdue(std::int64_t rows, bool broker_at_fault) {
    rows_ = rows <= 1 || broker_at_fault ? usual_ : std::clamp<std::int64_t>(rows / 8, 1, usual_);
  }

 private:
  bool grows_;
  std::int64_t usual_;
  std::chrono::milliseconds hold_max_;
  std::int64_t rows_;
};

}  // namespace outrider
