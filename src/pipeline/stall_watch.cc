#include "pipeline/stall_watch.h"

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

}  // namespace outrider
