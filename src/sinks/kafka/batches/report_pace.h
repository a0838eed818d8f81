// ReportPace decides whether a delivery report has to wake the event loop.
//
// In a steady stream the next event or tick brings a turn within milliseconds, and that turn finds
// the report. This saves a wake-up for each event and delays no record
// (docs/internals/design/sources.md). Thread: loop. Pure.
#pragma once

#include <algorithm>
#include <chrono>
#include <optional>

#include "base/clock.h"

namespace outrider {

class ReportPace {
 public:
  /// No report is left unread for longer after the last event, or after the next tick is due. A
  /// stream is steady while it has no such gap.
  static constexpr std::chrono::milliseconds kPatience{5};
  static constexpr int kSteadyTurns = 8;
  /// After so many turns some reports are read at once, so that the round trip stays known.
  static constexpr int kTurnsMax = 256;

  /// `now` is the same for all records of a turn.
  void added(MonoTime now) {
    if (now == added_at_) return;
    turns_ = now < steady_until_ ? (turns_ + 1) % kTurnsMax : 0;
    added_at_ = now;
  }

  /// `is_awaited`: something cannot go on without a report.
  void end_turn(bool is_awaited, std::optional<MonoTime> next_tick, MonoTime now) {
    steady_until_ = (next_tick ? std::max(*next_tick, now) : added_at_) + kPatience;
    if (is_awaited || now >= steady_until_) turns_ = 0;
    deadline_ = turns_ < kSteadyTurns ? std::nullopt : std::optional(steady_until_);
  }

  /// When to look for reports at the latest, or nothing if each must wake the loop.
  std::optional<MonoTime> deadline() const { return deadline_; }

 private:
  MonoTime added_at_{};
  MonoTime steady_until_{};
  std::optional<MonoTime> deadline_;
  int turns_ = 0;  ///< Those with records, in a row.
};

}  // namespace outrider
