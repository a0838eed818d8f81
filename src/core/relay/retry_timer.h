// RetryTimer decides when an automatic run of retries begins.
//
// Parked lanes have their times in memory. Letters that park no key are loose: only the table knows
// when they are due, so it is asked, and ever less often while nothing happens to them. Thread:
// loop. Pure.
#pragma once

#include <algorithm>
#include <chrono>
#include <optional>

#include "base/clock.h"
#include "config/config.h"
#include "core/relay/parked_lanes.h"

namespace outrider {

class RetryTimer {
 public:
  /// Lanes that come due within this time share a run.
  static constexpr std::chrono::milliseconds kInterval{1'000};
  /// Between two tries of a topic, route or schema registry that is away.
  static constexpr std::chrono::milliseconds kAbsenceInterval{10'000};

  RetryTimer(const DeadLetterConfig& config, const ParkedLanes& lanes)
      : lanes_(lanes),
        retries_lanes_(is_retried(config, true)),
        loose_interval_max_(config.retry_max_ms) {
    if (is_retried(config, false)) loose_due_ = MonoTime{};
  }

  std::optional<MonoTime> deadline() const {
    const std::optional<MonoTime> due = earliest(lanes_.next_due(), loose_due_);
    return retries_lanes_ && due ? std::optional(std::max(*due, rest_until_)) : std::nullopt;
  }
  bool is_due(MonoTime now) const { return deadline().value_or(MonoTime::max()) <= now; }
  void rest(MonoTime now, std::chrono::milliseconds time = kInterval) { rest_until_ = now + time; }

  /// True if a run that begins now has to look for loose letters.
  bool take_loose_turn(MonoTime now) {
    if (!loose_due_ || now < *loose_due_) return false;
    loose_news_at_ = loose_news_at_.value_or(now);
    loose_due_ =
        now + std::min<MonoTime::duration>((now - *loose_news_at_) / 4, loose_interval_max_);
    return true;
  }
  /// A loose letter was stored, or has stayed.
  void note_loose(MonoTime now, std::chrono::milliseconds wait = kInterval) {
    if (!loose_due_) return;
    loose_news_at_ = now;
    loose_due_ = wait > kInterval ? now + wait : std::min(*loose_due_, now + wait);
  }

 private:
  const ParkedLanes& lanes_;
  const bool retries_lanes_;
  const std::chrono::milliseconds loose_interval_max_;
  MonoTime rest_until_{};
  std::optional<MonoTime> loose_due_;
  std::optional<MonoTime> loose_news_at_;
};

}  // namespace outrider
