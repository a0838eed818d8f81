// WaitingTopics keeps the records of topics that fail, so that the other topics can go on.
//
// It says when each such topic is to be tried again, and ProducerSink does the trying. A topic's
// records are kept in their order, and no record of it passes them. What is known about a failure
// outlives the producer, whereas the records come again from the source. Bounded by the relay's
// window, in which these records count as in flight. Thread: loop. Pure.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/result.h"
#include "core/ports/sink.h"

namespace outrider {

class WaitingTopics {
 public:
  static constexpr std::chrono::milliseconds kDelayFirst{250};
  /// A topic that passes its probe and then fails again costs a producer each time. At this pace
  /// that stays below the default of kafka.fatal_errors_max.
  static constexpr std::chrono::milliseconds kDelayMax{15'000};
  /// A topic without records is forgotten after this time, and so are its earlier failures.
  static constexpr std::chrono::seconds kRememberedFor{60};

  struct Waiter {
    MessagePtr message;
    std::uint64_t sequence = 0;
    bool stamp_expired = false;    ///< As in ProduceOptions.
    bool waits_for_topic = false;  ///< As in ProduceOptions.
  };

  struct Topic {
    std::list<Waiter> records;
    Trouble error;  ///< Nothing once the topic takes records again.
    /// The partition that has refused a batch. Until a probe succeeds, no batch of the topic goes.
    std::optional<std::int32_t> refused_partition;
    std::optional<std::list<Waiter>::iterator> probed;  ///< The record whose probe is under way.
    MonoTime due{};
    std::chrono::milliseconds delay{};  ///< The pause after the next failure.

    /// Notes a failure of the topic's records, and doubles the pause before the next try.
    void fail(Error why, MonoTime now);
  };

  /// Returns null for a topic that has not failed lately.
  Topic* find(std::string_view name) {
    if (topics_.empty()) [[likely]]
      return nullptr;
    const auto found = topics_.find(name);
    return found == topics_.end() ? nullptr : &found->second;
  }
  Trouble error_of(std::string_view name) const {
    const auto found = topics_.find(name);
    return found == topics_.end() ? Trouble() : found->second.error;
  }
  Topic& entry(std::string_view name) { return topics_[std::string(name)]; }
  void forget(std::string_view name) { topics_.erase(std::string(name)); }

  /// Notes that a broker has refused a batch. Further records of the same loss change nothing.
  void refused(std::string_view name, std::int32_t partition, const Error& error, MonoTime now);
  /// Drops all records, because they come again for the next producer.
  void drop_records();
  void make_all_due();

  /// Returns the topic with records that has been due for longest, or null.
  Topic* next_due(MonoTime now);
  /// Lets no topic be due before that time.
  void rest_until(MonoTime until) { rest_until_ = until; }
  std::optional<MonoTime> deadline() const;

  std::uint64_t records_beside(std::string_view name) const;
  /// Returns the error of the topic with the oldest record, which also names some other topics.
  Trouble trouble() const;

 private:
  std::map<std::string, Topic, std::less<>> topics_;
  MonoTime rest_until_{};
};

}  // namespace outrider
