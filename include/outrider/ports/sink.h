// The port through which records leave. tests/support/sink_contract.h is its contract as tests.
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
  accepted,  ///< A report with this sequence will come, unless the sink is restarted.
  busy,      ///< Nothing was taken: the queue is full, or the topic is not ready.
};

/// What the core needs to know of a broker's error code.
enum class RejectReason : std::uint8_t {
  other,
  too_large,
  bad_timestamp,
  not_authorised,
  no_route,  ///< The broker has returned this very record, so it need not be sent alone to know.
};

/// Which records share a fault of kind configuration.
enum class FaultScope : std::uint8_t {
  topic,
  route,  ///< Those of the topic that also have the same key and headers.
};

/// Why a record was not taken. `kind` says whose fault it is: poison (the record's, and it can
/// never be sent), configuration (its topic or route is missing or forbidden), or transient and
/// fatal (the sink's).
struct Rejection : Error {
  RejectReason reason = RejectReason::other;
  FaultScope scope = FaultScope::topic;
};

using ProduceResult = Expected<ProduceStatus, Rejection>;

/// Where a record comes from, for a broker that removes duplicates. Costs nothing unless asked.
class RecordOrigin {
 public:
  using Part = std::function<void(std::string_view)>;

  virtual ~RecordOrigin() = default;

  /// Calls `part` with a list of texts that is the same when the row is replayed, also by another
  /// process, and differs from that of any other row, republish or dead-letter retry.
  virtual void describe(const Part& part) const = 0;
};

struct ProduceOptions {
  /// A record that is older than its topic's retention gets the present time, unless the policy is
  /// to stop.
  bool stamp_expired = false;
  /// Valid during the call. Null: the record is like no other.
  const RecordOrigin* origin = nullptr;
  /// A sink may send a value that is too large in several messages. The caller produces nothing
  /// else until this record has its report.
  bool divisible = false;
};

/// Where a record is in its topic; negative for a broker without partitions and offsets.
struct BrokerPlace {
  std::int32_t partition = -1;
  std::int64_t offset = -1;
};

struct Delivered {
  std::uint64_t sequence = 0;
  BrokerPlace place = {};  ///< A transactional sink gives it with Accepted instead.
};

/// Only from a transactional sink, before Delivered: the broker took the record into the open
/// transaction. Tells a record sent alone from a rejected one before the commit.
struct Accepted {
  std::uint64_t sequence = 0;
  BrokerPlace place = {};
};

/// The broker or the client rejected the record; with kind transient, its outcome is unknown.
struct Refused {
  std::uint64_t sequence = 0;
  Rejection error;
  /// From the record's header. A batch is rejected whole, so the record at fault may be another.
  std::string event_id;
  std::string topic = {};
};

/// The sink cannot go on until restart(). Always follows Refused, so that no later record
/// overtakes a rejected one.
struct SinkLost {
  Error error;
};

using SinkReport = std::variant<Delivered, Accepted, Refused, SinkLost>;

/// The part of a sink that commits records and their checkpoint atomically.
class Transactional {
 public:
  virtual ~Transactional() = default;

  /// All records up to this point were handed over. `whole`: at the end of a source transaction.
  /// The sink may commit here. It reports records as delivered only once they are committed with a
  /// point that covers them.
  virtual void mark(const ResumePoint& point, bool whole, Now now) = 0;

  /// Stored with every checkpoint that is saved without records from now on.
  virtual void note_history(const HistoryMark& mark) = 0;
};

/// What the way to the broker takes to be kept full.
struct SinkPath {
  std::chrono::microseconds round_trip{};  ///< Without queueing; zero: unknown.
  std::uint64_t batch_bytes = 0;           ///< Room in which the sink's batches get large enough.
  /// After a timeout, the most that the path carries in time; zero: no such limit.
  std::uint64_t window_bytes_max = 0;
};

/// An error from drive() ends the pipeline.
class EventSink : public Pollable {
 public:
  /// Hands over one record, whose bytes are copied before the call returns. On an error nothing
  /// was taken; after a topic's fault a later call may succeed.
  virtual ProduceResult produce(const Record& record, std::uint64_t sequence,
                                ProduceOptions options, Now now) = 0;

  /// Takes one report; false when there is none.
  virtual bool next_report(SinkReport& report) = 0;

  /// Drops everything in flight. No report of an earlier sequence follows.
  virtual void restart(Now now) = 0;

  /// Why records cannot be delivered now, for people; empty when they can.
  virtual std::string trouble() const = 0;
  bool healthy() const { return trouble().empty(); }

  /// What the broker's state says about records or checkpoints that are overdue, for people; empty
  /// if none is. It may be set during a short delay, so the caller decides when that is an outage.
  virtual std::string stall_reason() const { return {}; }

  /// Null for at-least-once delivery. The same for the sink's whole life.
  virtual Transactional* transactional() { return nullptr; }

  /// A hint. While off, a report need wake nobody: the caller has a turn soon anyway.
  virtual void set_waking(bool /*on*/) {}

  /// A hint. While off, no record comes before a report, so waiting for more is of no use.
  virtual void set_reading(bool /*on*/) {}

  /// An operator says that the broker was repaired, so what it refused earlier is asked anew.
  virtual void forget_faults() {}

  virtual SinkPath path() const { return {}; }
};

}  // namespace outrider
