#include "service/pipeline/life_watch.h"

#include <algorithm>

namespace outrider {

LifeWatch::LifeWatch(MonoTime start, std::chrono::milliseconds interval)
    : limit_(std::max(kLimitMin, kIntervals * interval)), noted_at_(start), moved_at_(start) {}

void LifeWatch::note(MonoTime now, bool owed, std::uint64_t mark) {
  // Between two turns so far apart the whole process slept or was stopped: nobody's fault here.
  const bool slept = now - noted_at_ > limit_ / kIntervals;
  if (slept || !owed || mark != mark_) {
    moved_at_ = now;
  }
  noted_at_ = now;
  owed_ = owed;
  mark_ = mark;
}

std::optional<std::chrono::seconds> LifeWatch::stuck(MonoTime now) const {
  if (!owed_ || now - moved_at_ < limit_) {
    return std::nullopt;
  }
  return std::chrono::duration_cast<std::chrono::seconds>(now - moved_at_);
}

}  // namespace outrider
