// RetrySchedule: when a message that the broker has put off is sent again.
//
// Each message has a pause of its own, which doubles up to kPauseMax. Messages of one topic that
// were put off with the same error also share an allowance, because a retry is not free: RabbitMQ
// gives a copy to every other queue of the exchange. A delivered retry allows a few more. Without
// one, only kProbes are sent at a time, at intervals that grow with the length of the failure. No
// message is given up. Thread: loop. Pure. Limits: one entry for each undelivered message.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <utility>

#include "sinks/keyed/lane_queues.h"

namespace outrider {

class RetrySchedule {
 public:
  static constexpr std::chrono::milliseconds kPauseFirst{20};
  static constexpr std::chrono::milliseconds kPauseMax{1'000};
  static constexpr std::size_t kProbes = 4;
  static constexpr std::size_t kRetriesPerDelivery = 3;
  /// Between these limits, probes are a quarter of the time since the last delivery apart.
  static constexpr std::chrono::milliseconds kProbeIntervalMin{100};
  static constexpr std::chrono::milliseconds kProbeIntervalMax{30'000};
  /// A message that is put off for so long is trouble; a single failed entry is not.
  static constexpr std::chrono::seconds kOverdue{2};

  void put_off(QueuedMessage queued, const Error& why, MonoTime now);
  /// For each message, put off or not.
  void delivered(const QueuedMessage& queued, MonoTime now);
  /// Gives the messages whose turn has come back to their lanes.
  void release_due(LaneQueues& lanes, MonoTime now);
  std::optional<MonoTime> deadline() const;

  /// For people; empty unless a message that was put off is still not delivered.
  std::string reason() const;
  bool overdue() const { return overdue_ > 0; }

 private:
  struct Cause {
    Error error;
    std::multimap<MonoTime, QueuedMessage> paused;
    std::size_t messages = 0;  ///< Paused, or being sent again.
    std::size_t allowance = kProbes;
    MonoTime failing_since;
    MonoTime next_probes_at;
  };
  using Causes = std::map<std::pair<std::string, std::string>, Cause>;  ///< By topic and code.
  struct Undelivered {
    Causes::iterator cause;
    MessagePtr message;
    MonoTime since;
    bool overdue = false;
  };

  Causes::iterator join(const Record& record, const Error& why, MonoTime since, MonoTime now);
  void leave(Causes::iterator cause);

  Causes causes_;
  std::map<std::uint64_t, Undelivered> undelivered_;  ///< By sequence.
  std::size_t overdue_ = 0;
  std::minstd_rand jitter_;
};

}  // namespace outrider
