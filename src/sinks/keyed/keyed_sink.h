// KeyedSink is the sink for brokers that can reject one message and take the next (RabbitMQ, SQS).
//
// It preserves order by keeping one message per key in flight, for many keys at once. After a
// transient failure a message is retried while its key waits. After a permanent rejection the sink
// stops sending, awaits the messages in flight to avoid duplicates, and reports Refused and
// SinkLost. Owns and drives the transport and the checkpoint store; drive() returns their errors.
// Thread: loop. Limits: one copy of each record, so the relay's flow control bounds the memory; a
// key's queue holds only what can be sent in a quarter of the shutdown timeout. Reasons:
// docs/adr/0032-one-message-per-key.md.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "outrider/base/delivery_counts.h"
#include "outrider/ports/checkpoint_store.h"
#include "outrider/ports/sink.h"
#include "sinks/keyed/identity.h"
#include "sinks/keyed/lane_queues.h"
#include "sinks/keyed/message_parts.h"
#include "sinks/keyed/retry_schedule.h"
#include "sinks/keyed/transport.h"

namespace outrider {

class KeyedSink final : public EventSink {
 public:
  /// With a null `store`, no checkpoints are kept.
  explicit KeyedSink(std::unique_ptr<Transport> transport,
                     std::unique_ptr<DrivenCheckpointStore> store = nullptr,
                     std::chrono::milliseconds shutdown_timeout = std::chrono::seconds(30));

  Result<> drive(Now now) override;
  std::optional<MonoTime> deadline() const override;
  ProduceResult produce(const Record& record, std::uint64_t sequence, ProduceOptions options,
                        Now now) override;
  bool next_report(SinkReport& report) override;
  void restart(Now now) override;
  Trouble trouble() const override;
  Trouble stall_reason() const override;
  SinkPath path() const override { return transport_->path(); }

  CheckpointStore& checkpoints();
  std::optional<MonoTime> checkpoint_pending_since() const;
  /// Return the current error of the broker or the checkpoint store, if any.
  Trouble broker_trouble() const;
  Trouble checkpoint_trouble() const;

  const DeliveryCounts& counts() const { return counts_; }
  /// Returns the total number of resends.
  std::uint64_t retries() const { return retries_; }
  /// in_flight() counts the messages that await the broker's answer. waiting() counts those that
  /// wait for an earlier message of their key, for transport capacity or for a retry.
  std::size_t in_flight() const { return run_.in_flight.size(); }
  std::size_t waiting() const { return run_.lanes.size() - in_flight(); }

 private:
  /// The state that restart() discards: queued and in-flight messages, and the delivery reports
  /// that the relay has not yet collected.
  struct Run {
    explicit Run(Lanes kind) : lanes(kind) {}

    LaneQueues lanes;
    RetrySchedule retries;
    /// The messages that await an outcome, keyed by the ticket passed to Transport::send().
    std::unordered_map<std::uint64_t, QueuedMessage> in_flight;
    /// The sequence numbers of delivered records that next_report() has not yet returned.
    std::deque<std::uint64_t> delivered;
    std::vector<Refused> refused;  ///< Rejections, which are reported once no message is in flight.
    std::deque<SinkReport> final_reports;
    /// Set while sending a record that may be split into several messages if it is too large. No
    /// other record is accepted meanwhile.
    std::optional<MessageParts> parts;
    bool halted = false;  ///< True once a permanent rejection has stopped all sending.
  };

  ProduceResult take_whole(const Record& record, std::uint64_t sequence, const RecordOrigin* origin,
                           Now now);
  ProduceResult take_divisible(const Record& record, std::uint64_t sequence,
                               const RecordOrigin* origin, Now now);
  MessagePtr copy_of(const Record& record, const RecordOrigin* origin);
  IdentityMaker* identities() { return identities_ ? &*identities_ : nullptr; }
  bool lane_is_full(const Record& record);
  void take(SendOutcome& outcome, Now now);
  void finish(const QueuedMessage& queued, bool more_parts, Now now);
  void count_delivery(const QueuedMessage& queued, Now now);
  void count_failure(const Error& error);
  void send_ready(Now now);
  void report_refusals();

  const std::unique_ptr<Transport> transport_;
  const std::unique_ptr<DrivenCheckpointStore> store_;
  const MonoTime::duration lane_time_max_;
  /// The moving average of the time from sending a message to its acknowledgement.
  std::optional<MonoTime::duration> round_trip_;
  NoCheckpoints no_checkpoints_;
  std::optional<IdentityMaker> identities_;
  Run run_;
  std::uint64_t next_ticket_ = 1;
  DeliveryCounts counts_;
  /// Interned topic names, whose addresses identify the topics in the delivery counters.
  std::set<std::string, std::less<>> topics_;
  std::uint64_t retries_ = 0;
};

}  // namespace outrider
