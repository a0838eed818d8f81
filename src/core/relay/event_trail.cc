#include "core/relay/event_trail.h"

#include "core/relay/dead_letter_retry.h"
#include "core/relay/outlet.h"

namespace outrider {

EventTrail::EventTrail(EventTracer* tracer, const ChangeSource& source)
    : tracer_(tracer), source_(source) {
  if (tracer_ == nullptr) return;
  for (const std::uint64_t sequence : tracer_->under_way()) tracer_->forget(sequence);
}

void EventTrail::row_taken(const OutgoingRow& row, Now now) {
  if (tracer_ == nullptr) return;
  const Record& record = row.mapped.record;
  const bool has_commit = row.transaction.lone == OpenTransaction::Lone::no;
  const TracedEvent event{
      .id = row.mapped.event.event_id,
      .topic = row.fault == nullptr ? record.topic : std::string_view(),
      .headers = record.headers,
      .commit_time = has_commit ? std::optional(row.transaction.context.commit_time) : std::nullopt,
      .late = source_.row_is_late()};
  tracer_->taken(row.sequence, event, now.wall);
}

void EventTrail::retry_taken(std::uint64_t sequence, std::string_view id, const Record& record,
                             Now now) {
  if (tracer_ == nullptr) return;
  tracer_->taken(sequence, {id, record.topic, record.headers, std::nullopt, true}, now.wall);
}

void EventTrail::retry_failed(std::uint64_t sequence, DeadLetterReason reason, Now now) {
  refused(sequence, reason);
  settled(sequence, {}, now);
}

void EventTrail::accepted(std::uint64_t sequence, BrokerPlace place) {
  if (tracer_ != nullptr) tracer_->accepted(sequence, place);
}

void EventTrail::refused(std::uint64_t sequence, DeadLetterReason reason) {
  if (tracer_ != nullptr) tracer_->refused(sequence, reason);
}

void EventTrail::settled(std::uint64_t sequence, BrokerPlace place, Now now) {
  if (tracer_ != nullptr) tracer_->settled(sequence, place, now.wall);
}

void EventTrail::forget(std::uint64_t sequence) {
  if (tracer_ != nullptr) tracer_->forget(sequence);
}

void EventTrail::producer_lost() {
  if (tracer_ == nullptr) return;
  for (const std::uint64_t sequence : tracer_->under_way()) {
    if (DeadLetterRetry::owns(sequence)) tracer_->forget(sequence);
  }
}

void EventTrail::rejoined(const AckTracker& tracker, bool committed, Now now) {
  if (tracer_ == nullptr) return;
  for (const std::uint64_t sequence : tracer_->under_way()) {
    if (DeadLetterRetry::owns(sequence) || tracker.awaits(sequence)) continue;
    if (committed) {
      tracer_->settled(sequence, {}, now.wall);
    } else {
      tracer_->forget(sequence);
    }
  }
}

}  // namespace outrider
