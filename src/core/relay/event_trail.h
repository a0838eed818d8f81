// EventTrail tells a tracer what the relay does with each event, if the pipeline has a tracer.
//
// It decides which events under way the tracer must give up: a tenure's at its end, retries with
// their producer, and rows that a new stream will not bring again. So the tracer never holds more
// than is in flight. The tracer and the source outlive it. Thread: loop. Pure.
#pragma once

#include <cstdint>
#include <string_view>

#include "core/ports/event_tracer.h"
#include "core/ports/source.h"
#include "core/relay/ack_tracker.h"

namespace outrider {

struct OutgoingRow;

class EventTrail {
 public:
  /// Forgets the events of the tenure before, whose sequences will be used again.
  EventTrail(EventTracer* tracer, const ChangeSource& source);

  /// The sink or the dead-letter store has taken the row that was last read from the source.
  void row_taken(const OutgoingRow& row, Now now);
  void retry_taken(std::uint64_t sequence, std::string_view id, const Record& record, Now now);
  void retry_failed(std::uint64_t sequence, DeadLetterReason reason, Now now);

  void accepted(std::uint64_t sequence, BrokerPlace place);
  void refused(std::uint64_t sequence, DeadLetterReason reason);
  void settled(std::uint64_t sequence, BrokerPlace place, Now now);
  void forget(std::uint64_t sequence);

  void producer_lost();
  /// `committed`: the checkpoint proves that the broker has the rows that are no longer awaited.
  void rejoined(const AckTracker& tracker, bool committed, Now now);

 private:
  EventTracer* const tracer_;
  const ChangeSource& source_;
};

}  // namespace outrider
