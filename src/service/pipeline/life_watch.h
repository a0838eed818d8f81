// LifeWatch: whether a pipeline still makes progress, judged from inside the loop; for liveness.
//
// A loop that hangs answers no request, and that is how most deaths show. This one tells of the
// rest: the loop turns, and a pipeline that ought to do something does nothing. It counts as stuck
// when, for the limit, it was owed progress (its deadline had passed after its turn, or a stream is
// open, whose status timer must fire) and none of its marks moved: no change, acknowledgement,
// status, question, connection, attempt or phase. An outage moves marks all the time (attempts,
// statuses, losses), so it never looks like this. Pure. Thread: loop.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "base/clock.h"

namespace outrider {

class LifeWatch {
 public:
  static constexpr std::chrono::milliseconds kLimitMin{60'000};
  /// So many of its own intervals may pass without a sign.
  static constexpr int kIntervals = 4;

  /// `interval`: the longest time between two signs of a healthy stream.
  LifeWatch(MonoTime start, std::chrono::milliseconds interval);

  /// After each turn. `owed`: it ought to make progress; `mark` changes with any progress.
  void note(MonoTime now, bool owed, std::uint64_t mark);

  /// How long it has been stuck; nothing: it lives.
  std::optional<std::chrono::seconds> stuck(MonoTime now) const;

 private:
  std::chrono::milliseconds limit_;
  MonoTime noted_at_;
  MonoTime moved_at_;
  bool owed_ = false;
  std::uint64_t mark_ = 0;
};

}  // namespace outrider
