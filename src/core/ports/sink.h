// The interface for publishing records to a broker. sink_contract.h tests its contract.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "core/model/kafka_record.h"
#include "core/ports/pollable.h"
#include "core/ports/position.h"

namespace outrider {

enum class ProduceStatus : std::uint8_t {
  accepted,  ///< The record is queued. A delivery report will follow, unless the sink is restarted.
  busy,      ///< The record was not queued: the queue is full, or the topic is not ready.
};

/// The broker-independent class of a broker's error code.
enum class RejectReason : std::uint8_t {
  other,
  too_large,
  bad_timestamp,
  not_authorised,
};

/// Which records are affected when the broker reports a destination as missing or forbidden.
enum class FaultScope : std::uint8_t {
  topic,
  route,  ///< The error affects only records with the same topic, key and headers.
};

/// The reason why a record was rejected. `kind` locates the cause: poison (the record can never be
/// sent), configuration (its topic or route is missing or forbidden), or transient and fatal (the
/// sink has failed).
struct Rejection : Error {
  RejectReason reason = RejectReason::other;
  FaultScope scope = FaultScope::topic;
  /// The start of the receiver's answer. It may quote the payload, so only a dead letter has it.
  std::string answer = {};
};

using ProduceResult = Expected<ProduceStatus, Rejection>;

/// Identifies a record's source row, so that a sink can compute a deduplication id if its broker
/// needs one.
class RecordOrigin {
 public:
  using Part = std::function<void(std::string_view)>;

  virtual ~RecordOrigin() = default;

  /// Calls `part` with each of the strings that together identify the record's source row. They are
  /// the same in every replay of the row, and differ for any other row, republish or dead-letter
  /// retry.
  virtual void describe(const Part& part) const = 0;
};

/// What a dead letter or a handler is told about a row, besides the record.
struct RowDetails {
  OutboxEvent event;
  /// Zero unless it was read from a transaction in the WAL. Its time and place are then made up.
  std::uint32_t xid = 0;
  WallTime commit_time{};
  RowPlace place = {};
  std::uint32_t earlier_attempts = 0;  ///< Those that its dead letter has recorded.
  bool is_late = false;                ///< See ChangeSource::row_is_late().
};

/// A record that owns its bytes. Any thread may read and release it.
struct Message {
  Record record;  ///< The string views of `record` and `row` point into `bytes`.
  RowDetails row;
  /// The deduplication id: 64 hexadecimal digits, or empty for a broker that has no use for one. It
  /// is unique to a row, and stable across retries and replays (docs/reference/delivery.md).
  std::string identity;
  std::unique_ptr<char[]> bytes;
  /// The only member that changes. A transport may count here, on the loop's thread.
  mutable std::uint32_t sends = 0;
};
using MessagePtr = std::shared_ptr<const Message>;

struct ProduceOptions {
  /// If set, a record older than its topic's retention gets the current time as its timestamp,
  /// unless the relay is configured to stop on such records.
  bool stamp_expired = false;
  /// The source of the record's deduplication id, valid during produce(). If null, the record gets
  /// a unique id.
  const RecordOrigin* origin = nullptr;
  /// If true, the sink may split an oversized value into several messages. The caller must produce
  /// no other such record until this one's delivery report arrives.
  bool divisible = false;
  /// Valid during produce(). A sink that reports TurnedDown keeps a copy.
  const RowDetails* row = nullptr;
  /// The record is a dead letter's retry. If the receiver fails on it, it is turned down at once.
  bool refused_before = false;
  /// If the topic is missing or forbidden, the sink may accept the record and keep it until that
  /// is mended, so that the other topics go on.
  bool waits_for_topic = false;
};

/// A record's partition and offset. Both are negative if the broker has no such concepts.
struct BrokerPlace {
  std::int32_t partition = -1;
  std::int64_t offset = -1;
};

struct Delivered {
  std::uint64_t sequence = 0;
  /// The record's partition and offset. A transactional sink reports them in Accepted instead.
  BrokerPlace place = {};
};

/// Reports that the broker has added the record to the open Kafka transaction; Delivered follows
/// the commit. When the relay sends records one by one to find a bad one, this gives it each result
/// without a commit. Only a transactional sink reports it.
struct Accepted {
  std::uint64_t sequence = 0;
  BrokerPlace place = {};
};

/// Reports that the broker or the client library rejected a record. If the error is transient, the
/// record may still have been delivered.
struct Refused {
  std::uint64_t sequence = 0;
  Rejection error;
  /// The event id from the rejected record's header. The broker rejects whole batches, so the cause
  /// may be another record of the same batch.
  std::string event_id;
  std::string topic = {};
  bool named = false;  ///< The broker has named this very record.
  /// If the record comes again with ProduceOptions::waits_for_topic, the sink will keep it.
  bool will_wait = false;
};

enum class Blame : std::uint8_t {
  record,
  key,        ///< The key's previous record was turned down too.
  unproven,   ///< A dead letter's retry has failed, but so may everything else.
  postponed,  ///< The record is not refused, but must not go on waiting in the sink.
};

/// Reports that the broker refused this very record, while the sink goes on with other keys. The
/// record holds back its key until the relay has answered through Refusals.
struct TurnedDown {
  std::uint64_t sequence = 0;
  Rejection error;
  MessagePtr message;
  Blame blame = Blame::record;
  std::chrono::milliseconds delay{0};  ///< How much longer the receiver has asked it to wait.
};

/// Reports that the sink is unusable until restart(). Every Refused is followed by this report, so
/// that no later record overtakes the rejected one.
struct SinkLost {
  Error error;
};

using SinkReport = std::variant<Delivered, Accepted, Refused, TurnedDown, SinkLost>;

/// A row that has failed and is tried again, so that the slot cannot advance past it.
struct StuckEvent {
  std::uint64_t sequence = 0;
  std::string id;
  std::string topic;
  std::uint32_t attempts = 0;
  MonoTime since{};
  Error error;            ///< Of the last attempt.
  bool is_alone = false;  ///< As far as the sink can tell, the records of other keys get through.
};

/// The relay's answers to TurnedDown. A record that restart() has dropped gets none.
class Refusals {
 public:
  virtual ~Refusals() = default;

  /// Forgets the record, so that the next one of its key is sent.
  virtual void drop(std::uint64_t sequence, Now now) = 0;
  /// Sends the record again after a pause. `why` tells the operator what it waits for.
  virtual void try_again(std::uint64_t sequence, const Error& why, Now now) = 0;
  /// Sends a divisible record in its place and under its sequence. Unless that record is accepted,
  /// nothing changes.
  virtual ProduceResult replace(std::uint64_t sequence, const Record& record, Now now) = 0;
  /// Takes back the records of the same aggregate that wait behind it, in their order: rows behind
  /// a row, and retries behind a dead letter's retry.
  virtual std::vector<TurnedDown> take_followers(std::uint64_t sequence) = 0;
  /// Stops all sending. Refused follows once nothing is in flight, and then SinkLost.
  virtual void halt(std::uint64_t sequence) = 0;

  /// True if the sink has an earlier record that this one would have to wait for.
  virtual bool holds_key_of(const Record& record) = 0;
  /// True if the sink may still turn down a record of this aggregate.
  virtual bool holds_aggregate(std::string_view aggregate_id) const = 0;
  /// True if `next` would wait behind `first`, and both fit into one send of `count` records.
  virtual bool shares_send(const Record& first, const Record& next, std::size_t count) = 0;

  /// Returns the oldest row that the sink keeps trying.
  virtual std::optional<StuckEvent> stuck_event() const = 0;
  /// Asks for TurnedDown for this record. One that is in flight is given back only if it fails, so
  /// repeat the call after each drive().
  virtual void recall(std::uint64_t sequence) = 0;
  /// Asks for TurnedDown for at most `most` rows whose keys wait while others could pass. The
  /// relay repeats the call for as long as its window is half full, or even `is_full`.
  virtual void postpone_waiting(bool is_full, std::size_t most, Now now) = 0;
  /// The same for all keys that wait alone. The relay repeats the call for as long as it stops.
  virtual void postpone_for_stop(std::size_t most, Now now) = 0;
  /// True if nothing is in flight, and nothing will be sent before `end`. If leaving the records
  /// to the next relay `is_free` of repeats, a single key that keeps failing counts as such too.
  virtual bool waits_in_vain(MonoTime end, bool is_free, Now now) const = 0;
};

/// The part of a sink that commits records and their checkpoint atomically.
class Transactional {
 public:
  virtual ~Transactional() = default;

  /// Tells the sink that all records up to `point` have been produced, so it may commit there.
  /// `whole` is true if a PostgreSQL transaction ends at `point`. The sink reports a record as
  /// delivered only after committing it with a checkpoint at or past that record.
  virtual void mark(const ResumePoint& point, bool whole, Now now) = 0;

  /// Sets the fingerprint of the WAL history to store in later checkpoints that are committed
  /// without records. The relay uses the fingerprint to detect a server restored from a backup.
  virtual void note_history(const HistoryMark& mark) = 0;
};

/// Measurements of the network path to the broker, from which the limit on in-flight bytes is
/// derived.
struct SinkPath {
  /// The round-trip time without queueing; zero if unknown.
  std::chrono::microseconds round_trip{};
  std::uint64_t batch_bytes = 0;  ///< The in-flight bytes needed to fill the sink's batches.
  /// The cap on in-flight bytes after a recent request timeout: an estimate of what can be
  /// delivered within one timeout. Zero means no cap.
  std::uint64_t window_bytes_max = 0;
};

/// Publishes records asynchronously. An error from drive() ends the pipeline.
class EventSink : public Pollable {
 public:
  /// Queues a copy of the record. On an error nothing is queued. If the topic was missing or
  /// forbidden, a later call may succeed.
  virtual ProduceResult produce(const Record& record, std::uint64_t sequence,
                                ProduceOptions options, Now now) = 0;

  /// Pops the next delivery report, or returns false if there is none.
  virtual bool next_report(SinkReport& report) = 0;

  /// Drops all in-flight records. No delivery report for them follows.
  virtual void restart(Now now) = 0;

  /// Tells the operator why records cannot be delivered; nothing while the sink is healthy.
  virtual Trouble trouble() const = 0;
  bool healthy() const { return !trouble(); }

  /// Describes the broker condition that is delaying records or checkpoints, if one is
  /// overdue. Even a short delay may be described, so the caller decides what counts as an outage.
  virtual Trouble stall_reason() const { return {}; }

  /// Returns the sink's transaction interface, or null under at-least-once delivery. The result
  /// never changes.
  virtual Transactional* transactional() { return nullptr; }
  /// Null for a sink that never reports TurnedDown.
  virtual Refusals* refusals() { return nullptr; }

  /// Tells the sink whether a delivery report must wake the event loop. A wake-up is unnecessary if
  /// the loop will run soon anyway.
  virtual void set_waking(bool /*on*/) {}

  /// Tells the sink whether the relay is reading rows, or is paused.
  virtual void set_reading(bool /*on*/) {}

  /// Passes on ChangeSource::next_tick(), before each call of expect_more(). No record comes before
  /// that time, and the event loop runs then.
  virtual void set_next_tick(std::optional<MonoTime> /*at*/) {}

  /// Tells the sink whether more records may come before its next delivery report. If not, it must
  /// not wait for its batches to fill.
  virtual void expect_more(bool /*on*/) {}

  /// While this is on, the whole stream waits behind the records in flight, as at a recovery's end.
  virtual void set_stream_waiting(bool /*on*/) {}

  /// Tells the sink that nobody else has sent the rows that commit at this position or later.
  virtual void set_unsent_from(Lsn /*lsn*/) {}

  /// Returns how many accepted records wait in the sink because their topics fail, not counting
  /// those of `topic`. They share no batch with a record of that topic.
  virtual std::uint64_t waiting_beside(std::string_view /*topic*/) const { return 0; }

  /// Clears cached rejections, because an operator says that the broker was repaired.
  virtual void forget_faults() {}

  /// Has a sink that keeps no connection open find out whether it is reachable; see trouble().
  virtual void probe() {}

  virtual SinkPath path() const { return {}; }
};

}  // namespace outrider
