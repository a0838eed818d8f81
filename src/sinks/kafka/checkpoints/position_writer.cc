#include "sinks/kafka/checkpoints/position_writer.h"

#include <chrono>
#include <utility>

#include "sinks/kafka/checkpoints/position_topic.h"
#include "sinks/kafka/client/client_conf.h"
#include "sinks/kafka/client/errors.h"
#include "sinks/kafka/delivery_reports.h"
#include "sinks/kafka/hand_over.h"

namespace outrider {

Error position_write_error(rd_kafka_resp_err_t code, const std::string& topic) {
  Error error = kafka_error(code, "cannot write the position to " + quoted_topic(topic));
  if (error.kind == ErrorKind::poison) error.kind = ErrorKind::configuration;
  if (code == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED) {
    error.hint = "grant the relay's Kafka user WRITE on the position topic";
  } else if (code == RD_KAFKA_RESP_ERR_INVALID_TIMESTAMP) {
    error.hint =
        "set this machine's clock right, or message.timestamp.type=LogAppendTime on the topic";
  }
  return error;
}

Result<std::unique_ptr<PositionWriter>> PositionWriter::create(
    EventLoop* loop, const ProducerSettings& settings, std::string_view key,
    std::optional<std::string_view> value) {
  OUTRIDER_TRY(ConfHandle conf, make_writer_conf(settings));
  OUTRIDER_TRY(auto client, ClientInstance::create(loop, std::move(conf), settings.oauth));
  std::unique_ptr<PositionWriter> writer(
      new PositionWriter(std::move(client), settings.delivery.position_topic));
  Record record;
  record.key = key;
  record.value = value;
  record.timestamp_ms = 0;  // librdkafka replaces a zero timestamp with the current time.
  const ErrorHandle failure =
      hand_over(writer->client_->client(), writer->handle_.get(), kPositionPartition, record, 0);
  if (failure != nullptr) {
    return fail(position_write_error(rd_kafka_error_code(failure.get()), writer->topic_));
  }
  return writer;
}

PositionWriter::PositionWriter(std::unique_ptr<ClientInstance> client, std::string topic)
    : client_(std::move(client)),
      topic_(std::move(topic)),
      handle_(rd_kafka_topic_new(client_->client(), topic_.c_str(), nullptr)) {}

Result<bool> PositionWriter::drive() {
  static_cast<void>(client_->take_wake());
  while (EventHandle event = client_->poll()) {
    const rd_kafka_event_type_t type = rd_kafka_event_type(event.get());
    if (type == RD_KAFKA_EVENT_DR) {
      OUTRIDER_TRY(take_report(std::move(event)));
    } else if (type == RD_KAFKA_EVENT_ERROR) {
      note_connection_error(event.get(), connection_error_);
    }
  }
  return offset_ >= 0;
}

Result<> PositionWriter::take_report(EventHandle event) {
  DeliveryReports reports(std::move(event));
  const rd_kafka_message_t* message = reports.next();
  if (message == nullptr) return {};
  if (reports.outcome_unknown()) {
    return fail(ErrorKind::transient, "a record for " + quoted_topic(topic_) +
                                          " was reported as delivered without an offset");
  }
  if (message->err != RD_KAFKA_RESP_ERR_NO_ERROR) {
    return fail(position_write_error(message->err, topic_));
  }
  offset_ = message->offset;
  return {};
}

Result<> PositionWriter::wait(MonoTime until) {
  while (true) {
    OUTRIDER_TRY(const bool done, drive());
    if (done) return {};
    if (std::chrono::steady_clock::now() >= until) break;
    client_->wait(until);
  }
  return fail(
      connection_error_.value_or(position_write_error(RD_KAFKA_RESP_ERR__TIMED_OUT, topic_)));
}

}  // namespace outrider
