// How ProducerSink keeps the records of a topic that fails, and finds out when it works again.
// Only under at least once; docs/internals/design/kafka.md has the reasons.
#include <algorithm>
#include <chrono>
#include <utility>

#include "sinks/driver/message_copy.h"
#include "sinks/kafka/client/errors.h"
#include "sinks/kafka/producer_sink.h"

namespace outrider {
namespace {

/// How soon a topic is tried again if its look-up, or the producer for its probe, is not ready.
constexpr std::chrono::milliseconds kBusyTopicPause{50};
/// How often the catalog is consulted about a missing or forbidden topic. It paces its own
/// requests.
constexpr std::chrono::milliseconds kFaultyTopicPause{250};
/// The catalog looks one topic up at a time, so the next one waits this long for its turn.
constexpr std::chrono::milliseconds kLookupTurn{5};

bool can_wait_out(const Error& error, bool waits_for_topic) {
  return error.kind == ErrorKind::transient ||
         (error.kind == ErrorKind::configuration && waits_for_topic);
}

}  // namespace

Result<ProduceStatus> ProducerSink::send_or_keep(const KafkaRecord& record, std::uint64_t sequence,
                                                 ProduceOptions options) {
  if (WaitingTopics::Topic* const topic = waiting_.find(record.topic)) [[unlikely]] {
    if (options.refused_before) {
      OUTRIDER_TRY(const bool may_go, admit_retry(*topic));
      if (!may_go) return ProduceStatus::busy;
    } else if (topic->error && !can_wait_out(*topic->error, options.waits_for_topic)) {
      if (!topic->records.empty()) return fail(*topic->error);
    } else if (topic->refused_partition || !topic->records.empty()) {
      return keep(*topic, record, sequence, options);
    }
  }
  Result<ProduceStatus> status = send(record, sequence, options, Way::batch);
  if (status == ProduceStatus::accepted || options.refused_before) return status;
  Trouble error = topic_error(status, record.topic);
  if (!error || !can_wait_out(*error, options.waits_for_topic)) return status;
  WaitingTopics::Topic& topic = waiting_.entry(record.topic);
  topic.error = std::move(error);
  topic.due = client_.now().mono + kFaultyTopicPause;
  return keep(topic, record, sequence, options);
}

// A dead letter's retry never waits here, because the rows may be waiting for its outcome. It stays
// a letter while its topic keeps failing, and that costs it no attempt.
Result<bool> ProducerSink::admit_retry(WaitingTopics::Topic& topic) {
  const bool keeps_failing = topic.delay > WaitingTopics::kDelayFirst &&
                             client_.now().mono < topic.due + WaitingTopics::kDelayMax;
  if (topic.error && (keeps_failing || !topic.records.empty())) {
    Error error = *topic.error;
    error.kind = ErrorKind::configuration;
    return fail(std::move(error));
  }
  if (!topic.records.empty()) return false;
  topic.refused_partition.reset();
  topic.error.reset();
  return true;
}

// Returns why the record was not taken, unless it is only a matter of moments.
Trouble ProducerSink::topic_error(const Result<ProduceStatus>& status,
                                  std::string_view topic) const {
  return status ? client_.topics().lasting_error(topic, client_.now()) : Trouble(status.error());
}

Result<ProduceStatus> ProducerSink::keep(WaitingTopics::Topic& topic, const KafkaRecord& record,
                                         std::uint64_t sequence, ProduceOptions options) {
  if (const ErrorHandle too_large = client_.queues().check_size(record)) {
    return not_enqueued(too_large.get(), record);
  }
  topic.records.push_back({make_message(record, {}, options.row ? *options.row : RowDetails{}),
                           sequence, options.stamp_expired, options.waits_for_topic});
  return ProduceStatus::accepted;
}

void ProducerSink::serve_waiting_topics() {
  const MonoTime now = client_.now().mono;
  while (client_.usable()) {
    WaitingTopics::Topic* const topic = waiting_.next_due(now);
    if (topic == nullptr) return;
    if (!try_waiting_topic(*topic)) waiting_.rest_until(now + kLookupTurn);
  }
}

// Sends a probe, or else the records themselves. Returns false if the topic is not ready for that.
bool ProducerSink::try_waiting_topic(WaitingTopics::Topic& topic) {
  const MonoTime now = client_.now().mono;
  const Way way = topic.refused_partition ? Way::probe : Way::batch;
  topic.due = now;
  while (!topic.records.empty()) {
    const auto waiter = way == Way::probe ? record_to_probe(topic) : topic.records.begin();
    const Record& record = waiter->message->record;
    const Result<ProduceStatus> status =
        send(record, waiter->sequence, {.stamp_expired = waiter->stamp_expired}, way);
    if (status != ProduceStatus::accepted) {
      Trouble error = topic_error(status, record.topic);
      if (error && !can_wait_out(*error, waiter->waits_for_topic)) {
        give_back(std::string(record.topic), *error);
        return false;
      }
      topic.due = now + (error ? kFaultyTopicPause : kBusyTopicPause);
      if (error) topic.error = std::move(error);
      return false;
    }
    if (way == Way::probe) {
      topic.probed = waiter;
      return true;
    }
    topic.error.reset();
    topic.records.erase(waiter);
  }
  return true;
}

// Only the partition that has failed can prove that the topic works. Its first record has no
// earlier one of the same key.
std::list<WaitingTopics::Waiter>::iterator ProducerSink::record_to_probe(
    WaitingTopics::Topic& topic) {
  const auto first = topic.records.begin();
  const TopicLimits* const limits = topic_limits(first->message->record.topic);
  if (limits == nullptr) return first;
  const auto found = std::ranges::find(topic.records, topic.refused_partition, [&](auto& each) {
    return std::optional(
        client_.queues().partition_for(each.message->record, *limits, client_.now().mono));
  });
  return found == topic.records.end() ? first : found;
}

Result<ProduceStatus> ProducerSink::send_probe(const KafkaRecord& record,
                                               const TopicLimits& limits) {
  const MonoTime now = client_.now().mono;
  const Result<bool> ready = probes_.prepare([this] { return client_.pool_recipe(); }, now);
  if (!ready) {
    client_.link().warn("probe", "cannot make a producer for a probe: " + describe(ready.error()),
                        now);
    waiting_.entry(record.topic).refused_partition.reset();  // The main producer finds out.
  }
  if (ready != true) return ProduceStatus::busy;
  const ErrorHandle failure =
      probes_.send(record, client_.queues().partition_for(record, limits, now));
  if (failure == nullptr) return ProduceStatus::accepted;
  if (!is_too_large(rd_kafka_error_code(failure.get()))) return ProduceStatus::busy;
  return not_enqueued(failure.get(), record);
}

bool ProducerSink::take_probe_answer(SinkReport& report) {
  using Outcome = ProbeProducer::Answer::Outcome;
  const MonoTime now = client_.now().mono;
  while (const auto answer = probes_.next_answer(client_.handle(), now)) {
    WaitingTopics::Topic& topic = waiting_.entry(answer->topic);
    const auto waiter = *std::exchange(topic.probed, std::nullopt);
    topic.due = now;
    if (answer->outcome == Outcome::stored) {
      report = Delivered{waiter->sequence, answer->place};
      note_stored_probe(waiter->message->record, answer->latency_s);
      topic.records.erase(waiter);
      topic.refused_partition.reset();
      topic.error.reset();
      return true;
    }
    if (answer->outcome == Outcome::interrupted) {
      topic.due += kFaultyTopicPause;
    } else if (answer->outcome == Outcome::inconclusive) {
      // The main producer retries and explains such a delay, which holds up only one partition.
      topic.refused_partition.reset();
    } else {
      client_.stats().failed(rd_kafka_err2name(answer->code));
      Error error =
          send_error(answer->code, answer->topic, waiter->message->record.key.has_value());
      error.message += client_.codec_detail(answer->code);
      if (can_wait_out(error, waiter->waits_for_topic)) {
        client_.link().warn("probe " + answer->topic, describe(error), now);
        topic.fail(std::move(error), now);
      } else {
        give_back(answer->topic, error);
      }
    }
  }
  return false;
}

void ProducerSink::note_stored_probe(const Record& record, double latency_s) {
  client_.topics().allow(record.topic);
  client_.stats().delivered(client_.topics().handle(record.topic), record.topic,
                            record.key.value_or("").size() + record.value.value_or("").size(),
                            latency_s);
  log_(LogLevel::info, quoted_topic(record.topic) + " takes records again");
}

// Only the core can make a dead letter or stop, and only when it has the row at hand. So the rows
// come again for the next producer, which treats the topic like any other.
void ProducerSink::give_back(const std::string& topic, const Error& why) {
  client_.lose(transient(
      "the records that have waited for " + quoted_topic(topic) + " are read again: " + why.message,
      "no event is lost", why.code));
  waiting_.forget(topic);
}

}  // namespace outrider
