// RetrySchedule decides when a message is resent after a transient failure.
//
// Each message has its own backoff, which doubles up to kPauseMax. Messages with the same topic and
// error also share a retry budget, because RabbitMQ copies each retry to every other queue of the
// exchange. Each successful retry adds a few retries to the budget. Once it is spent, only kProbes
// messages are resent at a time, at intervals that grow as the failure lasts. No message is
// dropped. Thread: loop. Pure. Limits: one entry for each undelivered message.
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
  /// While a topic's retries keep failing with one error, only a few messages are resent per
  /// interval. The interval is a quarter of the failure's duration so far, clamped to these limits.
  static constexpr std::chrono::milliseconds kProbeIntervalMin{100};
  static constexpr std::chrono::milliseconds kProbeIntervalMax{30'000};
  /// A message that keeps failing for this long makes the sink unhealthy.
  static constexpr std::chrono::seconds kOverdue{2};

  /// `pause` is how long the sink will send nothing. A message that fails `alone`, while others are
  /// delivered, is no outage: its retry needs no budget and does not make the sink unhealthy.
  void put_off(QueuedMessage queued, const Error& why, MonoTime now,
               std::chrono::milliseconds pause = {}, bool alone = false);
  /// Clears a message's retry state. Call it for every message that leaves the sink.
  void finished(QueuedMessage& queued, MonoTime now);
  /// Moves the messages whose retry is due back into the send queues.
  void release_due(LaneQueues& lanes, MonoTime now);
  std::optional<MonoTime> deadline() const;

  /// Describes for the operator why messages are being retried; empty if there are no retries.
  Trouble reason() const;
  bool overdue() const { return overdue_ > 0; }

 private:
  struct Cause {
    Error error;
    std::multimap<MonoTime, QueuedMessage> paused;
    /// The number of messages with this error, in backoff or being resent.
    std::size_t messages = 0;
    std::size_t allowance = kProbes;
    MonoTime failing_since;
    MonoTime next_probes_at;
  };
  /// The retry state for each pair of topic and error code.
  using Causes = std::map<std::pair<std::string, std::string>, Cause>;
  struct Undelivered {
    Causes::iterator cause;
    MessagePtr message;
    MonoTime since;
    bool overdue = false;
  };

  Causes::iterator join(const Record& record, const Error& why, MonoTime since, MonoTime now);
  void leave(Causes::iterator cause);

  Causes causes_;
  /// The messages that have failed and are not yet delivered, by sequence number.
  std::map<std::uint64_t, Undelivered> undelivered_;
  std::size_t overdue_ = 0;
  std::minstd_rand jitter_;
};

}  // namespace outrider
