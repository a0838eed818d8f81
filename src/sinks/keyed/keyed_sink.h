// KeyedSink is the sink for brokers that can reject one message and take the next.
//
// It preserves order by keeping one send per key in flight, for many keys at once. After a
// transient failure a message is retried while its key waits. A rejected message is reported as
// TurnedDown, and only its key waits for the relay's answer. Owns and drives the transport and the
// checkpoint store; drive() returns their errors. Thread: loop. Limits: one copy of each record, so
// the relay's flow control bounds the memory. Reasons: docs/internals/design/delivery.md.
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
#include <utility>
#include <vector>

#include "base/delivery_counts.h"
#include "config/config.h"
#include "core/ports/checkpoint_store.h"
#include "core/ports/sink.h"
#include "sinks/keyed/failure_judge.h"
#include "sinks/keyed/first_start.h"
#include "sinks/keyed/group_queues.h"
#include "sinks/keyed/identity.h"
#include "sinks/keyed/retry_schedule.h"
#include "sinks/keyed/transport.h"

namespace outrider {

class KeyedSink final : public EventSink, private Refusals {
 public:
  /// With a null `store`, no checkpoints are kept. `letters` is the relay's policy: it decides
  /// which faults are worth reporting, and a key that may be parked has one group for all topics.
  explicit KeyedSink(std::unique_ptr<Transport> transport,
                     std::unique_ptr<DrivenCheckpointStore> store = nullptr,
                     const DeadLetterConfig& letters = {});

  Result<> drive(Now now) override;
  std::optional<MonoTime> deadline() const override;
  ProduceResult produce(const Record& record, std::uint64_t sequence, ProduceOptions options,
                        Now now) override;
  bool next_report(SinkReport& report) override;
  void restart(Now now) override;
  Trouble trouble() const override;
  void probe() override { transport_->probe(); }
  void set_unsent_from(Lsn lsn) override { transport_->set_unsent_from(lsn); }
  Trouble stall_reason() const override;
  SinkPath path() const override { return transport_->path(); }
  Refusals* refusals() override { return this; }
  void set_reading(bool on) override { judge_.set_reading(on); }
  void set_stream_waiting(bool on) override {
    judge_.set_stream_waiting(on && letters_.on_poison != OnPoison::stop);
  }

  CheckpointStore& checkpoints();
  std::optional<MonoTime> checkpoint_pending_since() const;
  /// Return the current error of the broker or the checkpoint store, if any.
  Trouble broker_trouble() const;
  Trouble checkpoint_trouble() const;

  const DeliveryCounts& counts() const { return counts_; }
  /// Returns the total number of resends.
  std::uint64_t retries() const { return retries_; }
  std::optional<MonoTime> last_delivery() const { return judge_.last_delivery(); }
  /// in_flight() counts the messages that await the broker's answer. waiting() counts those that
  /// wait for an earlier message of their key, for transport capacity or for a retry.
  std::size_t in_flight() const { return run_.messages_in_flight; }
  std::size_t waiting() const { return run_.groups.size() - in_flight(); }
  const GroupQueues& groups() const { return run_.groups; }

 private:
  /// One call of Transport::send() or send_batch().
  struct Flight {
    std::vector<QueuedMessage> messages;
    bool risky = false;
  };

  /// The keys that have begun to wait since the receiver last showed that it works.
  struct NewWaits {
    std::size_t keys = 0;
    std::uint64_t ticket = 0;           ///< The delivery of any later send shows that.
    std::optional<MonoTime> outage_at;  ///< Set by the second key.
    bool is_outage = false;
  };

  /// The state that restart() discards: queued and in-flight messages, and the delivery reports
  /// that the relay has not yet collected.
  struct Run {
    explicit Run(Grouping kind) : groups(kind) {}

    GroupQueues groups;
    RetrySchedule retries;
    NewWaits new_waits;
    std::unordered_map<std::uint64_t, Flight> in_flight;  ///< By ticket.
    std::size_t messages_in_flight = 0;
    std::size_t risky_in_flight = 0;
    bool sent_risky_last = false;
    std::optional<std::uint64_t> recalled;  ///< The sequence number that the relay wants back.
    bool suspect_in_flight = false;
    /// The rejected messages that await the relay's answer, by sequence number.
    std::unordered_map<std::uint64_t, std::pair<QueuedMessage, Rejection>> turned_down;
    /// The sequence numbers of delivered records that next_report() has not yet returned.
    std::deque<std::uint64_t> delivered;
    std::deque<SinkReport> other_reports;
    std::vector<Refused> refused;  ///< After halt(); reported once no message is in flight.
    bool halted = false;
  };

  void drop(std::uint64_t sequence, Now now) override;
  void try_again(std::uint64_t sequence, const Error& why, Now now) override;
  ProduceResult replace(std::uint64_t sequence, const Record& record, Now now) override;
  std::vector<TurnedDown> take_followers(std::uint64_t sequence) override;
  void halt(std::uint64_t sequence) override;
  bool holds_key_of(const Record& record) override { return run_.groups.length_before(record) > 0; }
  bool holds_aggregate(std::string_view aggregate_id) const override {
    return run_.groups.may_hold_aggregate(aggregate_id);
  }
  bool shares_send(const Record& first, const Record& next, std::size_t count) override;
  std::optional<StuckEvent> stuck_event() const override;
  void recall(std::uint64_t sequence) override;
  void postpone_waiting(bool is_full, std::size_t most, Now now) override;
  void postpone_for_stop(std::size_t most, Now now) override;
  bool waits_in_vain(MonoTime end, bool is_free, Now now) const override;

  ProduceResult admit_parts(MessageParts& parts, Now now);
  std::string identity_of(const Record& record, const RecordOrigin* origin);
  IdentityMaker* identities() { return identities_ ? &*identities_ : nullptr; }
  void take(SendOutcome& outcome, Now now);
  void take_delivery(QueuedMessage queued, std::uint64_t ticket, Now now);
  void take_failure(QueuedMessage queued, SendOutcome& outcome, Now now);
  void take_refusal(QueuedMessage queued, const Rejection& error, Blame blame, Now now);
  bool may_give_up(const QueuedMessage& queued, FailureClass failure) const;
  void note_wait(QueuedMessage& queued, const SendOutcome& outcome, Now now);
  void review_new_waits(Now now);
  bool waits_alone(const Record& record, const KeyWait& wait) const;
  void postpone_paused(const RetrySchedule::Pause& pause, Now now);
  void put_off(QueuedMessage queued, const SendOutcome& outcome, Now now);
  void postpone(QueuedMessage queued, const Rejection& why, std::chrono::milliseconds delay);
  std::string_view destination_of(const QueuedMessage& queued) const;
  void give_back_recalled();
  void retry_batch(Flight& flight, const SendOutcome& outcome, Now now);
  void count_delivery(const Record& record, MonoTime taken_at, Now now);
  void count_failure(const Error& error);
  bool has_sound_to_send() const;
  bool has_risky_to_send() const;
  bool can_send() const;
  void send_next(Now now);
  void send_ready(Now now);
  void report_refusals();

  const std::unique_ptr<Transport> transport_;
  const std::unique_ptr<DrivenCheckpointStore> store_;
  const Grouping grouping_;
  const BatchLimits batch_limits_;
  const bool destination_per_topic_;
  const DeadLetterConfig letters_;
  NoCheckpoints no_checkpoints_;
  std::optional<IdentityMaker> identities_;
  FailureJudge judge_;
  FirstStart first_start_;
  Run run_;
  /// Set while the receiver calls everything invalid. With all keys parked, no message would wait
  /// and show that outage.
  Trouble all_invalid_;
  MonoTime all_invalid_until_{};
  MonoTime paused_until_{};  ///< The receiver's request to pause also outlasts a restart.
  MonoTime next_postponing_at_{};
  /// A key was postponed without proof that others would pass, and none has passed since.
  bool postponed_blindly_ = false;
  std::uint64_t next_ticket_ = 1;
  DeliveryCounts counts_;
  /// Interned topic names, whose addresses identify the topics in the delivery counters.
  std::set<std::string, std::less<>> topics_;
  std::uint64_t retries_ = 0;
};

}  // namespace outrider
