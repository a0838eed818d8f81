#include "sinks/kafka/waiting/probe_producer.h"

#include <utility>

#include "base/loop/detached.h"
#include "sinks/kafka/client/errors.h"
#include "sinks/kafka/client/metadata_request.h"
#include "sinks/kafka/delivery_reports.h"
#include "sinks/kafka/hand_over.h"

namespace outrider {
namespace {

constexpr std::chrono::milliseconds kProbePollInterval{10};

}  // namespace

Result<bool> ProbeProducer::prepare(const std::function<Result<ProducerPool::Recipe>()>& recipe,
                                    MonoTime now) {
  if (instance_ != nullptr) return takes_probes_ && now < round_ends_ - kRoundMax / 2;
  if (!making_) {
    OUTRIDER_TRY(ProducerPool::Recipe made, recipe());
    making_.emplace(
        [made = std::move(made)]() mutable {
          return ClientInstance::create(nullptr, std::move(made.conf), made.oauth);
        },
        now);
  }
  auto created = making_->poll(now);
  if (!created) return false;
  making_.reset();
  OUTRIDER_TRY(instance_, std::move(*created));
  takes_probes_ = true;
  round_ends_ = now + kRoundMax;
  return true;
}

ErrorHandle ProbeProducer::send(const Record& record, std::int32_t partition) {
  rd_kafka_t* const client = instance_->client();
  // The record keeps the topic alive by a reference of its own.
  const TopicHandle topic(rd_kafka_topic_new(client, std::string(record.topic).c_str(), nullptr));
  ErrorHandle error = topic == nullptr
                          ? ErrorHandle(rd_kafka_error_new(rd_kafka_last_error(), nullptr))
                          : hand_over(client, topic.get(), partition, record, 0);
  if (error == nullptr) {
    ++probes_;
  } else {
    takes_probes_ = false;
  }
  return error;
}

std::optional<ProbeProducer::Answer> ProbeProducer::next_answer(rd_kafka_t* main, MonoTime now) {
  if (instance_ == nullptr) return std::nullopt;
  if (probes_ == 0) {
    end_round();
    return std::nullopt;
  }
  // It is repeated, because librdkafka queues a record again after an error that it retries.
  if (now >= round_ends_) purge_unsent();
  while (EventHandle event = instance_->poll()) {
    if (rd_kafka_event_type(event.get()) != RD_KAFKA_EVENT_DR) continue;
    --probes_;
    Answer answer = answer_of(std::move(event), main, now);
    takes_probes_ = takes_probes_ && answer.outcome == Answer::Outcome::stored;
    return answer;
  }
  return std::nullopt;
}

// An event has the reports of one topic, and so of one probe.
ProbeProducer::Answer ProbeProducer::answer_of(EventHandle event, rd_kafka_t* main, MonoTime now) {
  DeliveryReports reports(std::move(event));
  const rd_kafka_message_t& message = *reports.next();
  Answer answer{.topic = std::string(topic_of(message)), .code = message.err};
  if (reports.outcome_unknown()) answer.code = kReportedWithoutOffset;
  if (answer.code == RD_KAFKA_RESP_ERR_NO_ERROR) {
    // The name of a bootstrap server may have come to stand for another cluster.
    if (cluster_id_of(instance_->client()) != cluster_id_of(main)) return answer;
    answer.outcome = Answer::Outcome::stored;
    answer.place = {message.partition, message.offset};
    answer.latency_s = static_cast<double>(rd_kafka_message_latency(&message)) / 1e6;
  } else if (is_broker_answer(answer.code)) {
    answer.outcome = Answer::Outcome::refused;
  } else if (is_purge(answer.code) && now < round_ends_) {
    answer.outcome = Answer::Outcome::interrupted;
  }
  return answer;
}

void ProbeProducer::purge_unsent() const {
  if (instance_ == nullptr) return;
  static_cast<void>(
      rd_kafka_purge(instance_->client(), RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_NON_BLOCKING));
}

void ProbeProducer::end_round() {
  making_.reset();
  if (instance_ == nullptr) return;
  // Purge at once, so that no probe is sent after the records of another producer.
  if (std::exchange(probes_, 0) > 0) instance_->purge_all();
  run_detached(
      [held = std::make_shared<decltype(instance_)>(std::move(instance_))] { held->reset(); });
}

std::optional<MonoTime> ProbeProducer::deadline(MonoTime now) const {
  return instance_ == nullptr ? std::nullopt : std::optional(now + kProbePollInterval);
}

}  // namespace outrider
