// StatsBoard: where the inbox's thread posts its statistics, so that any thread can read them, and
// the health that follows from them.
//
// Ages are kept as the times at which they began, so they grow while the inbox is stuck. No method
// holds the lock for longer than a copy takes.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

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
    std::optional<Time> database_failing_since;
    std::string database_trouble;
    std::optional<Time> unassigned_since;  ///< It waits for its partitions, or for their start.
    std::optional<Time> commits_refused_since;
    std::vector<std::string> missing_topics;
    std::vector<std::string> broken_kinds;
    Time posted_at = InboxClock::now();
    bool has_started = false;
    bool is_closed = false;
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
    const Figures figures = copy();
    InboxStats stats = figures.stats;
    stats.blocked_for = blocked_for(figures);
    stats.kafka_silent_for = age(figures.kafka_silent_since);
    stats.database_failing_for = age(figures.database_failing_since);
    stats.oldest_letter_age = age(figures.oldest_letter);
    stats.missing_topics = static_cast<std::int64_t>(figures.missing_topics.size());
    stats.broken_handlers = static_cast<std::int64_t>(figures.broken_kinds.size());
    stats.healthy = problems_of(figures).empty();
    return stats;
  }

  InboxHealth health() const { return {problems_of(copy())}; }

 private:
  /// A lost connection or a server's restart passes within this time.
  static constexpr std::chrono::seconds kHiccup{5};
  /// So do an event's attempts, and a rebalance that waits for a process that was killed.
  static constexpr std::chrono::seconds kStall{60};

  static std::chrono::milliseconds age(const std::optional<Time>& since) {
    if (!since) return {};
    return std::chrono::ceil<std::chrono::milliseconds>(InboxClock::now() - *since);
  }

  static std::chrono::milliseconds blocked_for(const Figures& figures) {
    constexpr std::chrono::seconds kLongTry{1};
    const auto busy = age(figures.busy_since);
    return std::max(age(figures.blocked_since), busy >= kLongTry ? busy : busy.zero());
  }

  static std::vector<std::string> problems_of(const Figures& figures) {
    if (figures.is_closed) return {"the inbox is closed"};
    std::vector<std::string> problems;
    const auto lasts = [&figures](const std::optional<Time>& since, std::chrono::seconds time) {
      return since && (!figures.has_started || age(since) >= time);
    };
    if (lasts(figures.database_failing_since, kHiccup)) {
      problems.push_back("events wait in Kafka for the database: " + figures.database_trouble);
    }
    if (lasts(figures.kafka_silent_since, kHiccup)) {
      problems.emplace_back("a broker does not answer, and events wait there: see the log");
    }
    for (const std::string& topic : figures.missing_topics) {
      problems.push_back("topic " + topic + " does not exist or may not be read: check its name");
    }
    if (problems.empty() && (!figures.has_started || age(figures.unassigned_since) >= kStall)) {
      problems.emplace_back(
          "the inbox has not begun to read, and events wait in Kafka: if that lasts, check that "
          "its patterns match a topic, and that it may join its group");
    }
    if (age(figures.commits_refused_since) >= kStall) {
      problems.emplace_back("Kafka refuses the offsets: check the rights to the group and topics");
    }
    if (blocked_for(figures) >= kStall) {
      problems.emplace_back("an event has held up its partition for over a minute: see the log");
    } else if (age(figures.posted_at) >= kStall) {
      problems.emplace_back("work() has not run for over a minute, and events wait in Kafka");
    }
    for (const std::string& kind : figures.broken_kinds) {
      problems.push_back("the handler of type \"" + kind +
                         "\" keeps failing: its events are stored, and follow once it is mended");
    }
    if (figures.stats.open_gaps > 0) {
      problems.emplace_back("EVENTS MAY BE MISSING: \"outrider inbox gaps\" says what to do");
    }
    return problems;
  }

  Figures copy() const {
    const std::lock_guard<std::mutex> lock(mutex_);
    return figures_;
  }

  mutable std::mutex mutex_;
  Figures figures_;
};

}  // namespace outrider::client_detail
