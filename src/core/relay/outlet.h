// Outlet is the relay's side of the sink, which rows, dead letters and retries all pass through.
//
// It owns what is in flight with the current producer, how far that may commit, the rows that the
// broker has rejected, and the row that holds up the stream. It decides nothing: Publisher,
// DeadLetterer and DeadLetterRetry do. Thread: loop. Pure.
#pragma once

#include <cstdint>

#include "core/relay/ack_tracker.h"
#include "core/relay/event_trail.h"
#include "core/relay/holdup.h"
#include "core/relay/open_transaction.h"
#include "core/relay/poison_isolator.h"
#include "core/relay/refusals.h"
#include "core/relay/relay_parts.h"
#include "core/relay/stream_handshake.h"
#include "core/relay/traffic.h"

namespace outrider {

/// librdkafka's memory per record for its message, header list and queue entry (measured,
/// docs/internals/design/delivery.md).
inline constexpr std::uint64_t kRecordOverheadBytes = 400;
/// Returns the bytes that a record counts against the in-flight limit: content plus client
/// overhead.
std::uint32_t in_flight_size(const Record& record);

/// A row to publish, with its source change, its transaction and its mapped record.
struct OutgoingRow : AckTracker::Row {
  const PendingChange& source;
  const OpenTransaction& transaction;
  const MappedRow& mapped;
  const Error* fault;  ///< The decoding or mapping error, if any; `mapped` is then incomplete.
};

class Outlet {
 public:
  Outlet(const RelayPorts& ports, const StreamHandshake& handshake, Traffic& traffic);

  /// Offers the row's record, or that of its dead letter, to the sink.
  ProduceResult produce(const Record& record, const OutgoingRow& row, const RowDetails& details,
                        bool divisible, Now now, bool waits_for_topic = false);
  /// True if nothing is in flight but records that wait for other topics than this one.
  bool is_quiet_for(std::string_view topic) const {
    return producer_.isolator.unaccepted() == ports_.sink.waiting_beside(topic);
  }
  /// Returns the topic, partitioning and send time to track for an in-flight record.
  AckTracker::HandOver hand_over(const Record& record, Now now);
  /// Notes a row whose own record the sink has taken.
  void row_sent(const OutgoingRow& row, PoisonIsolator::Sent how, Now now);
  void producer_lost();

  /// Lets a transactional sink commit up to `point`. Does nothing unless `point` is beyond the last
  /// one, since positions repeat when the WAL is replayed after a reconnect.
  void mark(const ResumePoint& point, bool whole, Now now);
  const ResumePoint& marked() const { return producer_.marked; }
  void resume_at(const ResumePoint& point) { producer_.marked = point; }
  /// True if a record was sent, or a transaction marked in part, since the last whole mark.
  bool awaits_whole_mark() const {
    return producer_.has_unmarked_records || producer_.marked.partial_rows > 0;
  }

  /// Has the row wait, and tells the operator why. Returns false, since the row was not taken.
  bool hold(const OutgoingRow& row, MonoTime until, Error why, Now now);
  /// The earliest time at which to offer the waiting row again.
  MonoTime held_until() const { return held_until_; }
  void end_wait() { held_until_ = {}; }
  void end_holdup();

  PoisonIsolator& isolator() { return producer_.isolator; }
  const PoisonIsolator& isolator() const { return producer_.isolator; }
  RefusalBook& refusals() { return refusals_; }
  const RefusalBook& refusals() const { return refusals_; }
  Holdup& holdup() { return holdup_; }
  const Holdup& holdup() const { return holdup_; }
  EventTrail& trail() { return trail_; }

 private:
  /// The state of the current producer, which a sink restart resets.
  struct PerProducer {
    PoisonIsolator isolator;
    ResumePoint marked;
    bool has_unmarked_records = false;
  };

  const RelayPorts ports_;
  Transactional* const transactions_;
  const StreamHandshake& handshake_;
  Traffic& traffic_;

  EventTrail trail_;
  PerProducer producer_;
  RefusalBook refusals_;
  Holdup holdup_;
  MonoTime held_until_{};
};

}  // namespace outrider
