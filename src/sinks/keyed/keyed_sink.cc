#include "sinks/keyed/keyed_sink.h"

#include <algorithm>
#include <utility>

namespace outrider {
namespace {

constexpr std::size_t kTopicHandlesMax = 4'096;
/// A code may be the broker's own text, and each is a series of a metric.
constexpr std::size_t kErrorCodesMax = 64;

std::string event_id_in(const Record& record) {
  const auto id = std::ranges::find(record.headers, "id", &RecordHeader::name);
  return std::string(id == record.headers.end() ? "" : id->value.value_or(""));
}

}  // namespace

KeyedSink::KeyedSink(std::unique_ptr<Transport> transport,
                     std::unique_ptr<DrivenCheckpointStore> store)
    : transport_(std::move(transport)), store_(std::move(store)), run_(transport_->lanes()) {
  if (transport_->deduplicates()) identities_.emplace();
}

// Nothing is sent from here: the next drive() has the records of a whole turn for one write.
ProduceResult KeyedSink::produce(const Record& record, std::uint64_t sequence,
                                 ProduceOptions options, Now now) {
  if (run_.halted) return ProduceStatus::busy;
  return counts_.produce_time.run([&] {
    ProduceResult admitted = transport_->admit(record, now);
    if (!admitted) {
      count_failure(admitted.error());
    } else if (*admitted == ProduceStatus::accepted) {
      std::string identity = identities_ ? identities_->make(record.topic, options.origin) : "";
      run_.lanes.add({sequence, make_message(record, std::move(identity)), now.mono});
    }
    return admitted;
  });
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
  // A store says its error once, so it goes first.
  if (store_) {
    OUTRIDER_TRY(store_->drive(now));
  }
  return driven;
}

void KeyedSink::take(SendOutcome& outcome, Now now) {
  auto sent = run_.in_flight.extract(outcome.ticket);
  if (sent.empty()) return;  // From before a restart.
  QueuedMessage& queued = sent.mapped();
  if (outcome.kind == SendOutcome::Kind::delivered) {
    count_delivery(queued, now);
    run_.delivered.push_back(queued.sequence);
    run_.retries.delivered(queued);
    run_.lanes.finish(queued);
    return;
  }
  count_failure(outcome.error);
  if (outcome.kind == SendOutcome::Kind::again) {
    run_.retries.put_off(std::move(queued), outcome.error, now.mono);
    return;
  }
  const Record& record = queued.message->record;
  run_.refused.push_back(
      {queued.sequence, std::move(outcome.error), event_id_in(record), std::string(record.topic)});
  run_.halted = true;
}

void KeyedSink::send_ready(Now now) {
  while (std::optional<QueuedMessage> due = run_.retries.take_due(now.mono)) {
    run_.lanes.put_back(std::move(*due));
  }
  const std::uint64_t first = next_ticket_;
  while (run_.lanes.has_ready() && transport_->has_room()) {
    const std::uint64_t ticket = next_ticket_++;
    const QueuedMessage& queued = run_.in_flight.emplace(ticket, run_.lanes.take()).first->second;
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
  for (Refused& each : run_.refused) run_.last_words.emplace_back(std::move(each));
  run_.refused.clear();
  run_.last_words.emplace_back(SinkLost{std::move(loss)});
}

bool KeyedSink::next_report(SinkReport& report) {
  if (!run_.delivered.empty()) {
    report = Delivered{run_.delivered.front()};
    run_.delivered.pop_front();
    return true;
  }
  if (run_.last_words.empty()) return false;
  report = std::move(run_.last_words.front());
  run_.last_words.pop_front();
  return true;
}

void KeyedSink::restart(Now now) {
  transport_->restart(now);
  run_ = Run(transport_->lanes());
}

std::optional<MonoTime> KeyedSink::deadline() const {
  const bool may_send = !run_.halted && run_.lanes.has_ready() && transport_->has_room();
  if (may_send || !run_.delivered.empty() || !run_.last_words.empty()) return MonoTime{};
  const std::optional<MonoTime> due =
      earliest(transport_->deadline(), store_ ? store_->deadline() : std::nullopt);
  return run_.halted ? due : earliest(due, run_.retries.deadline());
}

std::string KeyedSink::broker_trouble() const {
  const std::string own = transport_->trouble();
  return own.empty() && run_.retries.overdue() ? run_.retries.reason() : own;
}

std::string KeyedSink::trouble() const {
  const std::string causes = broker_trouble();
  const std::string store = checkpoint_trouble();
  return causes.empty() || store.empty() ? causes + store : causes + "; " + store;
}

std::string KeyedSink::stall_reason() const {
  if (std::string own = transport_->stall_reason(); !own.empty()) return own;
  // What has put a message off may be long over, and the outage is the news.
  return transport_->trouble().empty() ? run_.retries.reason() : std::string();
}

CheckpointStore& KeyedSink::checkpoints() {
  if (store_) return *store_;
  return no_checkpoints_;
}

std::optional<MonoTime> KeyedSink::checkpoint_pending_since() const {
  return store_ ? store_->pending_since() : std::nullopt;
}

std::string KeyedSink::checkpoint_trouble() const {
  return store_ ? store_->trouble() : std::string();
}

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
