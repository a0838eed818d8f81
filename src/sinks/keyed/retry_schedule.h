// RetrySchedule decides when a message is resent after a transient failure.
//
// Each message has its own backoff, which doubles up to kPauseMax. Messages with the same topic and
// error also share a retry budget, because RabbitMQ copies each retry to every other queue of the
// exchange. Each successful retry adds a few retries to the budget. Once it is spent, only kProbes
// messages are resent at a time, at intervals that grow as the failure lasts. Messages that have
// `failed` share the budget of their destination instead, which any delivery there refills. No
// message is dropped. Thread: loop. Pure. Limits: one entry for each undelivered message.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sinks/keyed/group_queues.h"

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
  /// So many times a delivery ends the backoff of a message that has failed. In a backlog, the
  /// other keys may otherwise all be done or stuck before it is known who is at fault.
  static constexpr std::uint32_t kHurriesMax = 4;
  /// With so many failing messages, a destination's untried ones are expected to fail too.
  static constexpr std::size_t kMessagesOfAnOutage = 8;

  /// `pause` is how long the sink will send nothing, and `delay` this message's least backoff.
  void put_off(QueuedMessage queued, const Error& why, MonoTime now,
               std::chrono::milliseconds pause = {}, std::chrono::milliseconds delay = {});
  /// As put_off(), for the outcome `failed`. The backoff allows several attempts within `patience`.
  /// A message that `is_alone` shows no outage, however long nothing else is sent.
  void put_off_failed(QueuedMessage queued, const SendOutcome& outcome,
                      std::string_view destination, std::chrono::milliseconds patience,
                      bool is_alone, MonoTime now);
  /// Ends the destination's outage, if it had one, and lets its failed messages be tried again.
  void destination_works(std::string_view destination, GroupQueues& groups, MonoTime now);
  bool is_out(std::string_view destination) const;
  /// Removes this message, if it waits for its retry. finished() must still follow.
  std::optional<QueuedMessage> take_out(std::uint64_t sequence);
  /// Clears a message's retry state. Call it for every message that leaves the sink.
  void finished(QueuedMessage& queued, MonoTime now);
  /// Moves the messages whose retry is due back into the send queues.
  void release_due(GroupQueues& groups, MonoTime now);
  std::optional<MonoTime> deadline() const;

  struct Pause {
    const QueuedMessage* queued = nullptr;
    const Error* error = nullptr;
    MonoTime since;  ///< Of its first failure.
    MonoTime until;
  };
  /// Returns the rows that wait for their retry, the oldest first. Each is valid until it leaves.
  std::vector<Pause> paused_rows() const;
  /// The number of messages that have failed and are not delivered yet.
  std::size_t size() const { return undelivered_.size(); }

  /// Describes for the operator why messages are being retried; empty if there are no retries.
  Trouble reason() const;
  bool overdue() const { return overdue_ > 0; }
  /// Returns the oldest row that has failed and is not delivered yet.
  std::optional<StuckEvent> oldest() const;
  /// Returns the record and the wait of a message that has failed and is not delivered yet.
  std::pair<const Record&, KeyWait> wait_of(std::uint64_t sequence) const {
    const Undelivered& found = undelivered_.at(sequence);
    return {found.message->record, found.wait};
  }

 private:
  using Due = std::pair<MonoTime, std::uint64_t>;  ///< With the message's sequence number.
  struct Cause {
    std::shared_ptr<const Error> error;
    std::map<Due, QueuedMessage> paused;
    std::set<Due> hurried;  ///< Those of `paused` that the next delivery releases.
    /// The number of messages with this error, in backoff or being resent.
    std::size_t messages = 0;
    std::size_t allowance = kProbes;
    MonoTime failing_since;
    MonoTime next_probes_at;
    MonoTime worked_at{};  ///< Of a destination: its last delivery.
    bool outage = false;   ///< Of a destination: it has only failed for kOverdue.
  };
  /// A topic and an error code, or a destination alone.
  using CauseName = std::pair<std::string, std::optional<std::string>>;
  using Causes = std::map<CauseName, Cause>;
  struct Undelivered {
    Causes::iterator cause;
    MessagePtr message;
    MonoTime since;
    bool is_row = false;  ///< Neither a dead letter nor the retry of one.
    std::shared_ptr<const Error> error = nullptr;
    Due due = {};
    std::uint32_t attempts = 0;
    std::uint32_t hurries = 0;
    bool overdue = false;
    KeyWait wait = {};
  };

  Undelivered& hold(QueuedMessage queued, CauseName name, const Error& why,
                    std::chrono::milliseconds pause_max, MonoTime now,
                    std::chrono::milliseconds delay = {});
  void leave(Causes::iterator cause);
  static Error explain(const Undelivered& undelivered);

  Causes causes_;
  /// The messages that have failed and are not yet delivered, by sequence number.
  std::map<std::uint64_t, Undelivered> undelivered_;
  std::size_t overdue_ = 0;  ///< Messages that are overdue, and destinations with an outage.
  std::minstd_rand jitter_;
};

}  // namespace outrider
