#include "sinks/keyed/keyed_sink.h"

#include <algorithm>
#include <utility>

#include "core/model/record_headers.h"
#include "core/ports/dead_letter_store.h"

namespace outrider {
namespace {

constexpr std::size_t kTopicHandlesMax = 4'096;
/// The most distinct broker error codes that are counted. A code may be free text, and each one
/// creates a metric series.
constexpr std::size_t kErrorCodesMax = 64;
/// A run of invalid messages counts as an outage for so long after the last one.
constexpr std::chrono::minutes kInvalidRunMemory{2};

bool is_too_large(const Rejection& error) { return error.reason == RejectReason::too_large; }

Grouping grouping_of(const Transport& transport, bool parks_keys) {
  return parks_keys && transport.grouping() != Grouping::single ? Grouping::by_key
                                                                : transport.grouping();
}

/// Derives a deduplication id from that of another message.
class MessageOrigin final : public RecordOrigin {
 public:
  explicit MessageOrigin(const Message& message) : message_(message) {}

  void describe(const Part& part) const override { part(message_.identity); }

 private:
  const Message& message_;
};

}  // namespace

KeyedSink::KeyedSink(std::unique_ptr<Transport> transport,
                     std::unique_ptr<DrivenCheckpointStore> store, const DeadLetterConfig& letters)
    : transport_(std::move(transport)),
      store_(std::move(store)),
      grouping_(grouping_of(*transport_, letters.on_poison == OnPoison::park_key)),
      batch_limits_(transport_->batch_limits()),
      destination_per_topic_(transport_->has_destination_per_topic()),
      letters_(letters),
      judge_(transport_->patience(), grouping_, destination_per_topic_,
             parks_waiting_keys(letters)),
      run_(grouping_) {
  if (transport_->deduplicates()) identities_.emplace();
}

// produce() only queues the record, so that the next drive() can send many records in one write.
ProduceResult KeyedSink::produce(const Record& record, std::uint64_t sequence,
                                 ProduceOptions options, Now now) {
  if (run_.halted) return ProduceStatus::busy;
  return counts_.produce_time.run([&] {
    QueuedMessage queued{sequence, nullptr, now.mono};
    const auto copy = [&] {
      return make_message(record, identity_of(record, options.origin),
                          options.row != nullptr ? *options.row : RowDetails{});
    };
    if (options.divisible) {
      queued.message = copy();
      queued.parts = std::make_unique<MessageParts>(queued.message);
    }
    ProduceResult taken =
        queued.parts ? admit_parts(*queued.parts, now) : transport_->admit(record, now);
    if (!taken) count_failure(taken.error());
    if (taken != ProduceStatus::accepted) return taken;
    if (!queued.message) queued.message = copy();
    queued.refused_before = options.refused_before;
    run_.groups.add(std::move(queued));
    return taken;
  });
}

std::string KeyedSink::identity_of(const Record& record, const RecordOrigin* origin) {
  return identities_ ? identities_->make(record.topic, origin) : "";
}

ProduceResult KeyedSink::admit_parts(MessageParts& parts, Now now) {
  for (;;) {
    ProduceResult admitted = transport_->admit(parts.current(identities())->record, now);
    if (admitted || !is_too_large(admitted.error()) || !parts.halve()) return admitted;
  }
}

Result<> KeyedSink::drive(Now now) {
  Result<> driven = transport_->drive(now);
  if (!driven) count_failure(driven.error());
  for (SendOutcome outcome; transport_->next_outcome(outcome);) take(outcome, now);
  review_new_waits(now);
  if (all_invalid_ && (!judge_.calls_all_invalid() || now.mono >= all_invalid_until_)) {
    all_invalid_.reset();
  }
  give_back_recalled();
  run_.recalled.reset();
  if (run_.halted) {
    report_refusals();
  } else if (driven) {
    send_ready(now);
  }
  // If the checkpoint store and the transport both fail, return the store's error, because the
  // store reports each error only once.
  if (!store_) return driven;
  OUTRIDER_TRY(store_->drive(now));
  return first_start_.weigh(std::move(driven), *transport_, *store_);
}

void KeyedSink::take(SendOutcome& outcome, Now now) {
  paused_until_ = std::max(paused_until_, now.mono + outcome.pause);
  auto sent = run_.in_flight.extract(outcome.ticket);
  if (sent.empty()) return;  // Ignore the outcome of a message sent before a restart.
  Flight& flight = sent.mapped();
  run_.messages_in_flight -= flight.messages.size();
  run_.risky_in_flight -= flight.risky ? 1 : 0;
  if (std::exchange(run_.suspect_in_flight, false) &&
      outcome.kind == SendOutcome::Kind::suspected) {
    outcome.kind = SendOutcome::Kind::refused;
  }
  if (outcome.kind == SendOutcome::Kind::delivered) {
    postponed_blindly_ = false;
    if (outcome.ticket > run_.new_waits.ticket) run_.new_waits = {};
    run_.retries.destination_works(destination_of(flight.messages.front()), run_.groups, now.mono);
    for (QueuedMessage& each : flight.messages) take_delivery(std::move(each), outcome.ticket, now);
    return;
  }
  count_failure(outcome.error);
  QueuedMessage& first = flight.messages.front();
  if (flight.messages.size() > 1 || outcome.kind == SendOutcome::Kind::again) {
    retry_batch(flight, outcome, now);
  } else if (!first.parts && is_too_large(outcome.error) &&
             has_yielding_members(first.message->record)) {
    const Message& whole = *first.message;
    const Record smaller = without_yielding_headers(whole.record).value_or(whole.record);
    first.message = make_message(smaller, whole.identity, whole.row);
    run_.retries.finished(first, now.mono);
    run_.groups.put_back(std::move(first));
  } else if (outcome.kind == SendOutcome::Kind::failed) {
    take_failure(std::move(first), outcome, now);
  } else if (outcome.kind == SendOutcome::Kind::suspected) {
    first.suspect = true;
    run_.groups.put_back(std::move(first));
  } else {
    take_refusal(std::move(first), outcome.error, Blame::record, now);
  }
}

void KeyedSink::take_delivery(QueuedMessage queued, std::uint64_t ticket, Now now) {
  const MessagePtr part = queued.parts ? queued.parts->current(nullptr) : nullptr;
  count_delivery((part ? part : queued.message)->record, queued.taken_at, now);
  if (!part) judge_.delivered(queued, ticket, now.mono);
  run_.retries.finished(queued, now.mono);
  if (part && queued.parts->advance()) {
    run_.groups.put_back(std::move(queued));
    return;
  }
  run_.groups.finish(queued);
  run_.delivered.push_back(queued.sequence);
}

/// Retries the messages of a send. If one of them may be at fault, they go in smaller batches.
void KeyedSink::retry_batch(Flight& flight, const SendOutcome& outcome, Now now) {
  // The receiver may want only one of several keys later, unless it has just said so of others.
  const bool hides_key = outcome.is_asked_for && run_.new_waits.keys <= 1 &&
                         std::ranges::count(flight.messages, false, &QueuedMessage::follows) > 1;
  const bool blameless = outcome.kind == SendOutcome::Kind::again && !hides_key;
  const auto half = static_cast<std::uint32_t>((flight.messages.size() + 1) / 2);
  for (auto each = flight.messages.rbegin(); each != flight.messages.rend(); ++each) {
    if (!blameless) each->batch_max = half;
    if (blameless && !each->follows) {
      put_off(std::move(*each), outcome, now);
    } else {
      run_.groups.put_back(std::move(*each));
    }
  }
}

void KeyedSink::take_failure(QueuedMessage queued, SendOutcome& outcome, Now now) {
  using Finding = FailureJudge::Verdict;
  const Record& record = queued.message->record;
  Rejection& error = outcome.error;
  const auto refuse = [&](Blame blame, ErrorKind kind = ErrorKind::poison) {
    error.kind = kind;
    take_refusal(std::move(queued), error, blame, now);
  };
  // A dead letter on its way to a topic has no other place to go, so it is never given up.
  if (queued.parts) {
    if (is_too_large(error)) return refuse(Blame::record);
    return run_.retries.put_off(std::move(queued), error, now.mono);
  }
  if (outcome.failure == FailureClass::invalid) {
    const bool believed = judge_.believes_invalid(queued);
    if (judge_.calls_all_invalid() && !queued.refused_before) {
      all_invalid_ = prefixed("every event is refused: ", error);
      all_invalid_until_ = now.mono + kInvalidRunMemory;
    }
    if (believed) return refuse(Blame::record);
  }
  const Finding finding =
      judge_.failed(queued, run_.groups.has_successor(queued), outcome, now.mono);
  const bool at_fault = finding == Finding::at_fault || finding == Finding::repeated;
  // Dead letters are retried a batch at a time, so one that waited here would hold up all others.
  if (queued.refused_before) return refuse(at_fault ? Blame::record : Blame::unproven);
  if (at_fault && may_give_up(queued, outcome.failure)) {
    error.hint = "other events were delivered, so look for this one in the receiver's log";
    return refuse(finding == Finding::repeated ? Blame::key : Blame::record);
  }
  if (outcome.failure == FailureClass::denied &&
      letters_.on_topic_error == OnTopicError::dead_letter &&
      judge_.destination_fails_alone(record, now.mono)) {
    return refuse(Blame::record, ErrorKind::configuration);
  }
  const std::string_view destination = destination_of(queued);
  queued.batch_max = 1;
  note_wait(queued, outcome, now);
  const bool is_alone = waits_alone(record, queued.wait);
  run_.retries.put_off_failed(std::move(queued), outcome, destination, transport_->patience(),
                              is_alone, now.mono);
  if (finding == Finding::suspect)
    run_.retries.destination_works(destination, run_.groups, now.mono);
}

/// Whether the relay's policy has a use for a message that is at fault in this way.
bool KeyedSink::may_give_up(const QueuedMessage& queued, FailureClass failure) const {
  if (failure == FailureClass::error || failure == FailureClass::invalid) return true;
  if (letters_.on_poison == OnPoison::stop) return false;
  const bool parks =
      letters_.on_poison == OnPoison::park_key && !queued.message->row.event.aggregate_id.empty();
  return failure == FailureClass::denied || is_retried(letters_, parks);
}

std::string_view KeyedSink::destination_of(const QueuedMessage& queued) const {
  return destination_per_topic_ ? queued.message->record.topic : std::string_view();
}

void KeyedSink::recall(std::uint64_t sequence) {
  run_.recalled = sequence;
  give_back_recalled();
}

// The relay repeats its wish in each turn, so a message in flight is caught before its next send.
void KeyedSink::give_back_recalled() {
  if (!run_.recalled || run_.halted) return;
  const std::uint64_t sequence = *run_.recalled;
  std::optional<QueuedMessage> queued = run_.retries.take_out(sequence);
  if (!queued) queued = run_.groups.take_out(sequence);
  if (!queued) return;
  const Rejection error{{ErrorKind::poison, "skipped by an operator", {}, {}}};
  run_.other_reports.emplace_back(TurnedDown{sequence, error, queued->message});
  run_.turned_down.try_emplace(sequence, std::move(*queued), error);
}

void KeyedSink::take_refusal(QueuedMessage queued, const Rejection& error, Blame blame, Now now) {
  if (queued.parts && is_too_large(error) && queued.parts->halve()) {
    run_.retries.finished(queued, now.mono);
    run_.groups.put_back(std::move(queued));
    return;
  }
  const std::uint64_t sequence = queued.sequence;
  const bool divisible = queued.parts != nullptr;
  queued.batch_max = 1;
  if (!divisible) {
    run_.other_reports.emplace_back(TurnedDown{sequence, error, queued.message, blame});
  }
  run_.turned_down.try_emplace(sequence, std::move(queued), error);
  if (divisible) halt(sequence);
}

void KeyedSink::drop(std::uint64_t sequence, Now now) {
  auto refused = run_.turned_down.extract(sequence);
  if (refused.empty()) return;
  run_.retries.finished(refused.mapped().first, now.mono);
  run_.groups.finish(refused.mapped().first);
}

void KeyedSink::try_again(std::uint64_t sequence, const Error& why, Now now) {
  auto refused = run_.turned_down.extract(sequence);
  run_.retries.put_off(std::move(refused.mapped().first), why, now.mono);
}

ProduceResult KeyedSink::replace(std::uint64_t sequence, const Record& record, Now now) {
  QueuedMessage& queued = run_.turned_down.at(sequence).first;
  const MessageOrigin origin(*queued.message);
  MessageParts parts(make_message(record, identity_of(record, &origin), queued.message->row));
  ProduceResult admitted = admit_parts(parts, now);
  if (admitted != ProduceStatus::accepted) return admitted;
  queued.parts = std::make_unique<MessageParts>(std::move(parts));
  run_.retries.finished(queued, now.mono);
  run_.groups.put_back(std::move(queued));
  run_.turned_down.erase(sequence);
  return admitted;
}

std::vector<TurnedDown> KeyedSink::take_followers(std::uint64_t sequence) {
  std::vector<TurnedDown> followers;
  for (QueuedMessage& each : run_.groups.take_followers(run_.turned_down.at(sequence).first)) {
    followers.push_back({each.sequence, {}, std::move(each.message)});
  }
  return followers;
}

bool KeyedSink::shares_send(const Record& first, const Record& next, std::size_t count) {
  return count <= batch_limits_.messages && run_.groups.share_group(first, next) &&
         (batch_limits_.mixes_topics || first.topic == next.topic);
}

void KeyedSink::halt(std::uint64_t sequence) {
  auto refused = run_.turned_down.extract(sequence);
  auto& [queued, error] = refused.mapped();
  const MessagePtr sent = queued.parts ? queued.parts->current(nullptr) : queued.message;
  run_.refused.push_back({sequence, std::move(error), std::string(event_id_in(sent->record)),
                          std::string(sent->record.topic), true});
  run_.halted = true;
}

bool KeyedSink::has_sound_to_send() const {
  const QueuedMessage* const next = run_.groups.next();
  return next != nullptr && (!next->suspect || run_.in_flight.empty());
}

bool KeyedSink::has_risky_to_send() const {
  const QueuedMessage* const next = run_.groups.next();
  return run_.groups.has_risky() && (next == nullptr || !next->suspect) &&
         run_.risky_in_flight < transport_->risky_sends_max();
}

/// Ignores a pause that the receiver has asked for.
bool KeyedSink::can_send() const {
  return (has_sound_to_send() || has_risky_to_send()) && !run_.halted && !run_.suspect_in_flight &&
         transport_->has_room();
}

void KeyedSink::send_ready(Now now) {
  run_.retries.release_due(run_.groups, now.mono);
  const std::uint64_t first_ticket = next_ticket_;
  while (now.mono >= paused_until_ && can_send()) {
    const QueuedMessage* const next = run_.groups.next();
    if (next != nullptr && !next->suspect && run_.retries.is_out(destination_of(*next))) {
      run_.groups.mark_next_risky();
    } else {
      send_next(now);
    }
  }
  if (next_ticket_ != first_ticket) transport_->flush(now);
}

/// Sound and risky messages take turns, which matters where only one send may be in flight.
void KeyedSink::send_next(Now now) {
  const bool risky = has_risky_to_send() && !(run_.sent_risky_last && has_sound_to_send());
  run_.sent_risky_last = risky;
  run_.risky_in_flight += risky ? 1 : 0;
  const std::uint64_t ticket = next_ticket_++;
  Flight& flight = run_.in_flight[ticket] = {
      risky ? run_.groups.take_risky(batch_limits_) : run_.groups.take(batch_limits_), risky};
  run_.messages_in_flight += flight.messages.size();
  for (const QueuedMessage& each : flight.messages) retries_ += each.times_put_off > 0 ? 1 : 0;
  QueuedMessage& first = flight.messages.front();
  run_.suspect_in_flight = std::exchange(first.suspect, false);
  judge_.sending(first, ticket);
  if (flight.messages.size() == 1) {
    transport_->send(ticket, first.parts ? first.parts->current(identities()) : first.message, now);
    return;
  }
  std::vector<MessagePtr> batch;
  batch.reserve(flight.messages.size());
  for (const QueuedMessage& each : flight.messages) batch.push_back(each.message);
  transport_->send_batch(ticket, batch, now);
}

void KeyedSink::report_refusals() {
  if (!run_.in_flight.empty() || run_.refused.empty()) return;
  std::ranges::sort(run_.refused, {}, &Refused::sequence);
  Error loss = run_.refused.front().error;
  loss.kind = ErrorKind::transient;
  for (Refused& each : run_.refused) run_.other_reports.emplace_back(std::move(each));
  run_.refused.clear();
  run_.other_reports.emplace_back(SinkLost{std::move(loss)});
}

bool KeyedSink::next_report(SinkReport& report) {
  if (!run_.delivered.empty()) {
    report = Delivered{run_.delivered.front()};
    run_.delivered.pop_front();
    return true;
  }
  if (run_.other_reports.empty()) return false;
  report = std::move(run_.other_reports.front());
  run_.other_reports.pop_front();
  return true;
}

void KeyedSink::restart(Now now) {
  transport_->restart(now);
  run_ = Run(grouping_);
}

std::optional<MonoTime> KeyedSink::deadline() const {
  const bool must_report = !run_.delivered.empty() || !run_.other_reports.empty() ||
                           (!run_.refused.empty() && run_.in_flight.empty());
  if (must_report) return MonoTime{};
  std::optional<MonoTime> due =
      earliest(transport_->deadline(), store_ ? store_->deadline() : std::nullopt);
  if (can_send()) due = earliest(due, paused_until_);
  return run_.halted ? due : earliest(due, run_.retries.deadline());
}

Trouble KeyedSink::broker_trouble() const {
  if (Trouble own = transport_->trouble()) return own;
  return run_.retries.overdue() || run_.new_waits.is_outage ? run_.retries.reason() : all_invalid_;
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

void KeyedSink::count_delivery(const Record& record, MonoTime taken_at, Now now) {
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
                    to_seconds(now.mono - taken_at));
}

void KeyedSink::count_failure(const Error& error) {
  const bool fits =
      counts_.errors().size() < kErrorCodesMax || counts_.errors().contains(error.code);
  counts_.failed(fits && !error.code.empty() ? error.code.c_str() : "OTHER");
}

}  // namespace outrider
