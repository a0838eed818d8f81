#include "sinks/keyed/keyed_sink.h"

#include <algorithm>
#include <utility>

namespace outrider {
namespace {

constexpr std::size_t kTopicHandlesMax = 4'096;
/// The most distinct broker error codes that are counted. A code may be free text, and each one
/// creates a metric series.
constexpr std::size_t kErrorCodesMax = 64;
/// Each key may queue as many messages as can be sent in a quarter of the shutdown timeout, or in
/// this time if it is longer. The floor keeps a very short timeout from throttling normal traffic.
constexpr std::chrono::milliseconds kLaneTimeMin{2'000};
constexpr std::chrono::milliseconds kRoundTripAssumed{50};
constexpr int kRoundTripSmoothing = 16;

bool is_too_large(const Rejection& error) { return error.reason == RejectReason::too_large; }

}  // namespace

KeyedSink::KeyedSink(std::unique_ptr<Transport> transport,
                     std::unique_ptr<DrivenCheckpointStore> store,
                     std::chrono::milliseconds shutdown_timeout)
    : transport_(std::move(transport)),
      store_(std::move(store)),
      lane_time_max_(std::max(shutdown_timeout / 4, kLaneTimeMin)),
      run_(transport_->lanes()) {
  if (transport_->deduplicates()) identities_.emplace();
}

// produce() only queues the record, so that the next drive() can send many records in one write.
ProduceResult KeyedSink::produce(const Record& record, std::uint64_t sequence,
                                 ProduceOptions options, Now now) {
  if (run_.halted || run_.parts || lane_is_full(record)) return ProduceStatus::busy;
  return counts_.produce_time.run([&] {
    ProduceResult taken = options.divisible ? take_divisible(record, sequence, options.origin, now)
                                            : take_whole(record, sequence, options.origin, now);
    if (!taken) count_failure(taken.error());
    return taken;
  });
}

// Returns true if the record's key already has as many messages queued as a clean shutdown has time
// to send. Shutdown must send them all, or a restart would duplicate later rows of other keys that
// are already delivered. The limit is lifted while a message keeps failing, because a clean
// shutdown is then impossible anyway.
bool KeyedSink::lane_is_full(const Record& record) {
  const MonoTime::duration step = round_trip_.value_or(kRoundTripAssumed);
  const auto too_long = [&](std::size_t messages) {
    return step * static_cast<std::int64_t>(messages) >= lane_time_max_;
  };
  return too_long(run_.lanes.size()) && !run_.retries.overdue() &&
         too_long(run_.lanes.length_before(record));
}

MessagePtr KeyedSink::copy_of(const Record& record, const RecordOrigin* origin) {
  return make_message(record, identities_ ? identities_->make(record.topic, origin) : "");
}

ProduceResult KeyedSink::take_whole(const Record& record, std::uint64_t sequence,
                                    const RecordOrigin* origin, Now now) {
  ProduceResult admitted = transport_->admit(record, now);
  if (admitted == ProduceStatus::accepted) {
    run_.lanes.add({sequence, copy_of(record, origin), now.mono});
  }
  return admitted;
}

ProduceResult KeyedSink::take_divisible(const Record& record, std::uint64_t sequence,
                                        const RecordOrigin* origin, Now now) {
  if (run_.lanes.size() > 0) return ProduceStatus::busy;
  MessageParts parts(copy_of(record, origin));
  for (;;) {
    MessagePtr part = parts.current(identities());
    ProduceResult admitted = transport_->admit(part->record, now);
    if (!admitted && is_too_large(admitted.error()) && parts.halve()) continue;
    if (admitted == ProduceStatus::accepted) {
      run_.lanes.add({sequence, std::move(part), now.mono});
      run_.parts = std::move(parts);
    }
    return admitted;
  }
}

Result<> KeyedSink::drive(Now now) {
  Result<> driven = transport_->drive(now);
  if (!driven) count_failure(driven.error());
  for (SendOutcome outcome; transport_->next_outcome(outcome);) take(outcome, now);
  if (run_.halted) {
    report_refusals();
  } else if (driven) {
    send_ready(now);
  }
  // If the checkpoint store and the transport both fail, return the store's error, because the
  // store reports each error only once.
  if (store_) {
    OUTRIDER_TRY(store_->drive(now));
  }
  return driven;
}

void KeyedSink::take(SendOutcome& outcome, Now now) {
  auto sent = run_.in_flight.extract(outcome.ticket);
  if (sent.empty()) return;  // Ignore the outcome of a message sent before a restart.
  QueuedMessage& queued = sent.mapped();
  if (outcome.kind == SendOutcome::Kind::delivered) {
    count_delivery(queued, now);
    const MonoTime::duration took = now.mono - queued.sent_at;
    round_trip_ = round_trip_ ? *round_trip_ + (took - *round_trip_) / kRoundTripSmoothing : took;
    finish(queued, run_.parts && run_.parts->advance(), now);
    return;
  }
  count_failure(outcome.error);
  if (outcome.kind == SendOutcome::Kind::again) {
    run_.retries.put_off(std::move(queued), outcome.error, now.mono);
    return;
  }
  if (run_.parts && is_too_large(outcome.error) && run_.parts->halve()) {
    finish(queued, true, now);
    return;
  }
  const Record& record = queued.message->record;
  run_.refused.push_back({queued.sequence, std::move(outcome.error),
                          std::string(event_id_in(record)), std::string(record.topic)});
  run_.halted = true;
}

/// Removes the message from its key's queue. If `more_parts` is set, queues the next part of the
/// split record; otherwise reports the record as delivered.
void KeyedSink::finish(const QueuedMessage& queued, bool more_parts, Now now) {
  run_.retries.delivered(queued, now.mono);
  run_.lanes.finish(queued);
  if (run_.parts && more_parts) {
    run_.lanes.add({queued.sequence, run_.parts->current(identities()), now.mono});
    return;
  }
  run_.parts.reset();
  run_.delivered.push_back(queued.sequence);
}

void KeyedSink::send_ready(Now now) {
  run_.retries.release_due(run_.lanes, now.mono);
  const std::uint64_t first = next_ticket_;
  while (run_.lanes.has_ready() && transport_->has_room()) {
    const std::uint64_t ticket = next_ticket_++;
    QueuedMessage& queued = run_.in_flight.emplace(ticket, run_.lanes.take()).first->second;
    queued.sent_at = now.mono;
    retries_ += queued.times_put_off > 0 ? 1 : 0;
    transport_->send(ticket, queued.message, now);
  }
  if (next_ticket_ != first) transport_->flush(now);
}

void KeyedSink::report_refusals() {
  if (!run_.in_flight.empty() || run_.refused.empty()) return;
  std::ranges::sort(run_.refused, {}, &Refused::sequence);
  Error loss = run_.refused.front().error;
  loss.kind = ErrorKind::transient;
  for (Refused& each : run_.refused) run_.final_reports.emplace_back(std::move(each));
  run_.refused.clear();
  run_.final_reports.emplace_back(SinkLost{std::move(loss)});
}

bool KeyedSink::next_report(SinkReport& report) {
  if (!run_.delivered.empty()) {
    report = Delivered{run_.delivered.front()};
    run_.delivered.pop_front();
    return true;
  }
  if (run_.final_reports.empty()) return false;
  report = std::move(run_.final_reports.front());
  run_.final_reports.pop_front();
  return true;
}

void KeyedSink::restart(Now now) {
  transport_->restart(now);
  run_ = Run(transport_->lanes());
}

std::optional<MonoTime> KeyedSink::deadline() const {
  const bool may_send = !run_.halted && run_.lanes.has_ready() && transport_->has_room();
  if (may_send || !run_.delivered.empty() || !run_.final_reports.empty()) return MonoTime{};
  const std::optional<MonoTime> due =
      earliest(transport_->deadline(), store_ ? store_->deadline() : std::nullopt);
  return run_.halted ? due : earliest(due, run_.retries.deadline());
}

Trouble KeyedSink::broker_trouble() const {
  const Trouble own = transport_->trouble();
  return !own && run_.retries.overdue() ? run_.retries.reason() : own;
}

Trouble KeyedSink::trouble() const {
  const Trouble broker = broker_trouble();
  return broker ? broker : checkpoint_trouble();
}

Trouble KeyedSink::stall_reason() const {
  if (Trouble own = transport_->stall_reason()) return own;
  // While the broker is unavailable, omit why messages were last retried: it may no longer apply.
  return transport_->trouble() ? Trouble() : run_.retries.reason();
}

CheckpointStore& KeyedSink::checkpoints() {
  if (store_) return *store_;
  return no_checkpoints_;
}

std::optional<MonoTime> KeyedSink::checkpoint_pending_since() const {
  return store_ ? store_->pending_since() : std::nullopt;
}

Trouble KeyedSink::checkpoint_trouble() const { return store_ ? store_->trouble() : Trouble(); }

void KeyedSink::count_delivery(const QueuedMessage& queued, Now now) {
  const Record& record = queued.message->record;
  auto topic = topics_.find(record.topic);
  if (topic == topics_.end()) {
    if (topics_.size() == kTopicHandlesMax) {
      topics_.clear();
      counts_.forget_handles();
    }
    topic = topics_.emplace(record.topic).first;
  }
  counts_.delivered(&*topic, record.topic,
                    record.key.value_or("").size() + record.value.value_or("").size(),
                    to_seconds(now.mono - queued.taken_at));
}

void KeyedSink::count_failure(const Error& error) {
  const bool fits =
      counts_.errors().size() < kErrorCodesMax || counts_.errors().contains(error.code);
  counts_.failed(fits && !error.code.empty() ? error.code.c_str() : "OTHER");
}

}  // namespace outrider
