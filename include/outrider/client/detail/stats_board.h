// StatsBoard: where the inbox's thread posts its statistics, so that any thread can read them.
//
// Ages are kept as the times at which they began, so they grow while the inbox is stuck. No method
// holds the lock for longer than a copy takes.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <optional>

#include "outrider/client/detail/failure.h"
#include "outrider/client/inbox_options.h"

namespace outrider::client_detail {

class StatsBoard {
 public:
  using Time = InboxClock::time_point;

  struct Figures {
    InboxStats stats;
    std::optional<Time> blocked_since;
    std::optional<Time> busy_since;  ///< The start of the try that is under way.
    std::optional<Time> kafka_silent_since;
    std::optional<Time> oldest_letter;
  };

  template <typename Change>
  void post(const Change& change) {
    const std::lock_guard<std::mutex> lock(mutex_);
    change(figures_);
  }

  void count(std::uint64_t InboxStats::*counter, std::uint64_t amount = 1) {
    post([&](Figures& figures) { figures.stats.*counter += amount; });
  }

  /// Runs `step`, and shows the inbox as blocked if that takes long.
  template <typename Step>
  auto watch(const Step& step) {
    post([](Figures& figures) { figures.busy_since = InboxClock::now(); });
    auto result = step();
    post([](Figures& figures) { figures.busy_since.reset(); });
    return result;
  }

  InboxStats read() const {
    constexpr std::chrono::seconds kLongTry{1};
    const std::lock_guard<std::mutex> lock(mutex_);
    const auto age = [now = InboxClock::now()](const std::optional<Time>& since) {
      return std::chrono::ceil<std::chrono::milliseconds>(now - since.value_or(now));
    };
    InboxStats stats = figures_.stats;
    stats.blocked_for = age(figures_.blocked_since);
    if (const auto busy = age(figures_.busy_since); busy >= kLongTry) {
      stats.blocked_for = std::max(stats.blocked_for, busy);
    }
    stats.kafka_silent_for = age(figures_.kafka_silent_since);
    stats.oldest_letter_age = age(figures_.oldest_letter);
    return stats;
  }

 private:
  mutable std::mutex mutex_;
  Figures figures_;
};

}  // namespace outrider::client_detail
