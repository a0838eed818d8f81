// The port through which records leave.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "outrider/base/clock.h"
#include "outrider/base/result.h"
#include "outrider/model/kafka_record.h"
#include "outrider/ports/position.h"

namespace outrider {

enum class ProduceStatus : std::uint8_t {
  accepted,  ///< A report with this sequence will come (unless the sink is restarted).
  busy,      ///< Nothing was taken: queue full, topic being looked up, waiting for a topic.
};

struct Delivered {
  std::uint64_t sequence = 0;
};

/// Only from a transactional sink, for every record before its Delivered: the broker took it into
/// the open transaction. Tells a record sent alone from a refused one before the commit.
struct Accepted {
  std::uint64_t sequence = 0;
};

/// The broker or the client refused the record, or nobody knows. `error.kind` says which:
/// poison (the record's fault), configuration (topic or permission), transient (outcome unknown).
struct Refused {
  std::uint64_t sequence = 0;
  Error error;
  std::string event_id;  ///< As the record's header says; a batch is refused whole, so this may be
                         ///< an innocent neighbour of the record at fault.
  std::string topic = {};  ///< Of the record.
};

/// The producer as a whole cannot go on (librdkafka's fatal errors); restart() makes a new one.
/// Always follows Refused: what was handed over behind a refused record does not get in.
struct SinkLost {
  Error error;
};

using SinkReport = std::variant<Delivered, Accepted, Refused, SinkLost>;

/// Where records go.
class EventSink {
 public:
  virtual ~EventSink() = default;

  /// Serve topic look-ups, logs and statistics. Each turn. Errors end the pipeline.
  virtual Result<> drive(Now now) = 0;

  /// Hand over one record. All bytes are copied or owned before the call returns. On an error
  /// nothing was taken; kind poison: the row's fault, this record can never be sent (too large,
  /// ill-dated, illegal topic name); kind configuration: the topic's fault (missing, not
  /// authorised), asked about again inside, so that a later call may succeed.
  virtual Result<ProduceStatus> produce(const KafkaRecord& record, std::uint64_t sequence,
                                        Now now) = 0;

  /// While on, a record that is older than its topic keeps records gets the present time, unless it
  /// is to stop the relay.
  virtual void stamp_expired(bool on) { static_cast<void>(on); }

  /// While off, a report wakes nobody: the caller has a turn soon anyway, and finds it then.
  virtual void set_waking(bool on) { static_cast<void>(on); }

  /// Take one report; false when there is none.
  virtual bool next_report(SinkReport& report) = 0;

  /// Throw away everything in flight and begin anew; no report of an earlier sequence follows.
  virtual void restart(Now now) = 0;

  /// Records become visible by transactions: Accepted comes before Delivered, mark() matters.
  virtual bool transactional() const { return false; }

  // ---- positions kept beside the records (relay/position.h): the defaults are for none ----

  /// The relay holds the slot now: read what is stored about it and, with transactions, fence
  /// whoever produced for it before. After each start of a stream and after each restart().
  virtual void open_session(const SlotIdentity& identity, Now now) {
    static_cast<void>(identity);
    static_cast<void>(now);
  }
  /// The session is open: stored() holds, produce() may be called. Errors come from drive().
  virtual bool session_open() const { return true; }
  /// What was stored when the session was opened; nothing: never anything (for any identity of
  /// this slot name and database).
  virtual std::optional<StoredPosition> stored() const { return std::nullopt; }

  /// All records up to this point were handed over. `whole`: at a transaction's end; else within
  /// one. A sink with transactions may end one here; it reports records as delivered only when
  /// their transaction is committed together with a point that covers them.
  virtual void mark(const ResumePoint& point, bool whole, Now now) {
    static_cast<void>(point);
    static_cast<void>(whole);
    static_cast<void>(now);
  }

  /// Written beside every position that is reserved from now on (ResumePoint::snapshot).
  virtual void note_snapshot(const std::string& snapshot, Now now) {
    static_cast<void>(snapshot);
    static_cast<void>(now);
  }
  /// The same for ResumePoint::history; a witness needs none, since nothing is skipped by it.
  virtual void note_history(const HistoryMark& mark) { static_cast<void>(mark); }
  /// The same for StoredPosition::catalog.
  virtual void note_catalog(std::string_view catalog, Now now) {
    static_cast<void>(catalog);
    static_cast<void>(now);
  }
  /// The slot shall be confirmed up to `lsn`, which the relay has flushed, as soon as
  /// confirm_limit() allows it. Cheap; the sink decides when to write (about once a second, and
  /// ahead where that is allowed).
  virtual void reserve(Lsn lsn, Now now) {
    static_cast<void>(lsn);
    static_cast<void>(now);
  }
  /// The last position of this session: nothing past it will be confirmed. Once it is written down
  /// confirm_limit() is this very position.
  virtual void reserve_exactly(Lsn lsn, Now now) {
    static_cast<void>(lsn);
    static_cast<void>(now);
  }
  /// By which name this process signs what it stores.
  virtual std::string_view writer() const { return {}; }
  /// The slot may be confirmed up to here: what is durable says so.
  virtual Lsn confirm_limit() const { return Lsn::max(); }

  /// At least one broker has answered and no topic is being waited for.
  virtual bool healthy() const = 0;

  /// Why not healthy, for people; empty if healthy.
  virtual std::string trouble() const = 0;

  virtual std::optional<MonoTime> deadline() const = 0;
};

}  // namespace outrider
