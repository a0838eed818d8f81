#include "sinks/keyed/retry_schedule.h"

#include <algorithm>
#include <utility>

namespace outrider {

void RetrySchedule::put_off(QueuedMessage queued, const Error& why, MonoTime now) {
  using std::chrono::milliseconds;
  constexpr std::uint32_t kDoublingsMax = 16;
  last_ = why;
  if (queued.times_put_off == 0) {
    queued.first_put_off_at = now;
    ++undelivered_;
  } else if (!braked()) {
    ++failures_;
  }
  if (!queued.overdue && now - queued.first_put_off_at >= kOverdue) {
    queued.overdue = true;
    ++overdue_;
  }
  const milliseconds most =
      std::min(kPauseFirst * (std::int64_t{1} << queued.times_put_off), kPauseMax);
  queued.times_put_off = std::min(queued.times_put_off + 1, kDoublingsMax);
  std::uniform_int_distribution<milliseconds::rep> pause(most.count() / 2, most.count());
  paused_.emplace(now + milliseconds(pause(jitter_)), std::move(queued));
}

void RetrySchedule::delivered(const QueuedMessage& queued) {
  if (queued.times_put_off == 0) return;
  --undelivered_;
  overdue_ -= queued.overdue ? 1 : 0;
  failures_ = 0;
}

std::optional<QueuedMessage> RetrySchedule::take_due(MonoTime now) {
  const std::optional<MonoTime> due = deadline();
  if (!due || now < *due) return std::nullopt;
  if (braked() && ++probes_ == kProbes) {
    probes_ = 0;
    next_probes_at_ = now + kProbeInterval;
  }
  return std::move(paused_.extract(paused_.begin()).mapped());
}

std::optional<MonoTime> RetrySchedule::deadline() const {
  if (paused_.empty()) return std::nullopt;
  return braked() ? std::max(paused_.begin()->first, next_probes_at_) : paused_.begin()->first;
}

std::string RetrySchedule::reason() const {
  return undelivered_ == 0 ? std::string() : "messages wait to be sent again: " + describe(last_);
}

}  // namespace outrider
