#include "service/pipeline/stall_watch.h"

namespace outrider {

void StallWatch::note(const Sample& sample, MonoTime now) {
  const bool progress = sample.transactions != transactions_ || sample.rows > rows_;
  if (progress || (gap_ends_ && now >= *gap_ends_)) {
    transactions_ = sample.transactions;
    rows_ = sample.rows;
    since_.reset();
    gap_ends_.reset();
  }
  if (sample.pending) {
    since_ = since_.value_or(now);
    gap_ends_.reset();
  } else if (since_ && !gap_ends_) {
    gap_ends_ = now + kGapMax;
  }
}

void ProgressWatch::note(bool work_ahead, std::uint64_t mark, MonoTime now) {
  if (!work_ahead) {
    since_.reset();
  } else if (mark != mark_) {
    since_ = now;
  } else if (!since_) {
    since_ = now - waited_;
  }
  mark_ = mark;
  waited_ = {};
}

void ProgressWatch::suspend(MonoTime now) {
  if (since_) waited_ = now - *since_;
  since_.reset();
}

}  // namespace outrider
