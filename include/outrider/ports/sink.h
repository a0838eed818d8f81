// The interface for publishing records to a broker. sink_contract.h tests its contract.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <variant>

#include "outrider/base/clock.h"
#include "outrider/base/result.h"
#include "outrider/model/kafka_record.h"
#include "outrider/ports/pollable.h"
#include "outrider/ports/position.h"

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
  /// The broker returned the record as unroutable. That identifies the faulty record, so the relay
  /// need not resend its batch one by one to find it.
  no_route,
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

struct ProduceOptions {
  /// If set, a record older than its topic's retention gets the current time as its timestamp,
  /// unless the relay is configured to stop on such records.
  bool stamp_expired = false;
  /// The source of the record's deduplication id, valid during produce(). If null, the record gets
  /// a unique id.
  const RecordOrigin* origin = nullptr;
  /// If true, the sink may split an oversized value into several messages. The caller must produce
  /// nothing else until this record's delivery report arrives.
  bool divisible = false;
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
};

/// Reports that the sink is unusable until restart(). Every rejection is followed by this report,
/// so that no later record overtakes the rejected one.
struct SinkLost {
  Error error;
};

using SinkReport = std::variant<Delivered, Accepted, Refused, SinkLost>;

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

  /// Tells the sink whether a delivery report must wake the event loop. A wake-up is unnecessary if
  /// the loop will run soon anyway.
  virtual void set_waking(bool /*on*/) {}

  /// Tells the sink whether the relay is reading rows. While reading is paused, nothing is produced
  /// until the next delivery report, so the sink need not wait for its batches to fill.
  virtual void set_reading(bool /*on*/) {}

  /// Clears cached rejections, because an operator says that the broker was repaired.
  virtual void forget_faults() {}

  virtual SinkPath path() const { return {}; }
};

}  // namespace outrider
