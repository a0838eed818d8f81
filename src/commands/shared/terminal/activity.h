// Activity: the one place where `outrider verify` waits, prints progress and notices Ctrl-C.
//
// Every long loop calls advance() or wait(). Both fail with kInterruptedCode after SIGINT or
// SIGTERM. Progress goes to standard error. The event loop must outlive the Activity.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "base/clock.h"
#include "base/loop/event_loop.h"
#include "base/progress_line.h"
#include "base/result.h"

namespace outrider::verify {

inline constexpr char kInterruptedCode[] = "INTERRUPTED";

class Activity {
 public:
  Activity(EventLoop& loop, std::string pipeline, bool quiet);

  /// Starts showing the progress of a new step with `total` items; pass 0 if that is unknown.
  void begin(std::string step, std::uint64_t total = 0);
  /// While on, later steps count as parts of the present one, and keep its name.
  void hold_step(bool on) { holds_step_ = on; }
  /// Adds `items` to the current step's progress. It is cheap enough to call for every item.
  Result<> advance(std::uint64_t items = 1);
  /// Blocks until a watched file descriptor is ready or `deadline` passes, but at most 100 ms.
  Result<> wait(std::optional<MonoTime> deadline = std::nullopt);

  /// Erases the progress line. Call it before printing a result.
  void clear_progress() { line_.clear(); }

  EventLoop& loop() const { return loop_; }
  const Clock& clock() const { return clock_; }
  Now now() const { return clock_.now(); }

  /// Other work on the same loop, which is turned at each wait. It returns when it is due again,
  /// and its error ends the wait.
  std::function<Result<std::optional<MonoTime>>()> companion;

 private:
  Result<> check();
  void print(const std::string& text, bool is_new_step);

  EventLoop& loop_;
  const SystemClock clock_{};
  const std::string pipeline_;
  const bool quiet_;
  std::string step_;
  bool holds_step_ = false;
  std::uint64_t total_ = 0;
  std::uint64_t done_ = 0;
  std::uint64_t calls_ = 0;
  std::optional<MonoTime> companion_due_;
  MonoTime printed_at_;
  ProgressLine line_;
};

}  // namespace outrider::verify
