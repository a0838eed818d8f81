// DeadlineLoop: simulated time for a subject that runs on FakePostgres.
//
// Time jumps to the deadline that the subject names, so one that forgets to ask for a turn stalls.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>

#include "base/loop/event_loop.h"

namespace outrider {

class DeadlineLoop {
 public:
  std::function<void()> turn;
  std::function<std::optional<MonoTime>()> deadline;
  Now now{MonoTime{} + std::chrono::hours(1), WallTime{}};

  /// For constructors that want one; nothing waits on it.
  static EventLoop& events() {
    static const std::unique_ptr<EventLoop> loop = std::move(*EventLoop::create());
    return *loop;
  }

  ::testing::AssertionResult run_until(const std::function<bool()>& done) {
    for (int turns = 0; !done(); ++turns) {
      const std::optional<MonoTime> at = deadline();
      if (!at || turns == kTurnsMax) {
        return ::testing::AssertionFailure() << (at ? "no end" : "stalled without a deadline");
      }
      now.mono = std::max(*at, now.mono + std::chrono::milliseconds(1));
      turn();
    }
    return ::testing::AssertionSuccess();
  }

 private:
  static constexpr int kTurnsMax = 2'000;
};

}  // namespace outrider
