// The interface through which the relay tells of each event's way, so that it can become a span.
//
// Events are named by the sequence numbers that the sink gets. A call about an unknown one has no
// effect. An implementation never influences the core. Thread: loop.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "core/model/dead_letter.h"
#include "core/model/kafka_record.h"
#include "core/ports/sink.h"

namespace outrider {

/// All that a tracer may know of an event, which excludes its key and its payload.
struct TracedEvent {
  std::string_view id;
  std::string_view topic;  ///< Empty if the row could not be mapped.
  std::span<const RecordHeader> headers;
  /// By the server's clock. A message outside any transaction has none.
  std::optional<WallTime> commit_time;
  /// The event is not sent because of its commit, but by a retry, a table's scan or a schedule.
  bool late = false;
};

class EventTracer {
 public:
  virtual ~EventTracer() = default;

  /// The sink or the dead-letter store has taken the event. After a lost producer it is told again.
  virtual void taken(std::uint64_t sequence, const TracedEvent& event, WallTime now) = 0;
  /// The broker has the record in an open transaction.
  virtual void accepted(std::uint64_t sequence, BrokerPlace place) = 0;
  /// The event will not be delivered.
  virtual void refused(std::uint64_t sequence, DeadLetterReason reason) = 0;
  /// The record is acknowledged, its dead letter is durable, or its retry has failed.
  virtual void settled(std::uint64_t sequence, BrokerPlace place, WallTime now) = 0;
  /// The outcome will never be known. If the event is read again, it gets another sequence.
  virtual void forget(std::uint64_t sequence) = 0;

  /// Returns the events that are traced, and neither settled nor forgotten.
  virtual std::vector<std::uint64_t> under_way() const = 0;
};

}  // namespace outrider
