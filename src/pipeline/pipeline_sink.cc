#include "pipeline/pipeline_sink.h"

#include <utility>

#include "outrider/config/secrets.h"
#include "outrider/route/topic_name.h"
#include "pipeline/pipeline.h"
#include "postgres/checkpoints/checkpoint_table.h"
#include "sinks/kafka/producer.h"
#include "sinks/keyed/keyed_sink.h"
#include "sinks/sqs/sqs_target.h"
#include "sinks/sqs/sqs_transport.h"
#include "sinks/stdout/ndjson_sink.h"

#ifdef OUTRIDER_RABBITMQ_VERSION
#include "sinks/rabbitmq/rabbit_transport.h"
#endif

namespace outrider {
namespace {

class KafkaPipelineSink final : public PipelineSink {
 public:
  explicit KafkaPipelineSink(std::unique_ptr<KafkaProducerSink> sink) : sink_(std::move(sink)) {}

  EventSink& events() override { return *sink_; }
  CheckpointStore& checkpoints() override { return sink_->checkpoints(); }
  std::optional<MonoTime> checkpoint_pending_since() const override {
    return sink_->checkpoint_pending_since();
  }
  std::string broker_trouble() const override { return sink_->trouble(); }
  const DeliveryCounts* counts() const override { return &sink_->stats(); }
  const KafkaProducerSink* kafka() const override { return sink_.get(); }
  // Aborting a transaction and joining librdkafka's threads may take seconds.
  bool leave_loop() override {
    sink_->leave_loop();
    return true;
  }

 private:
  std::unique_ptr<KafkaProducerSink> sink_;
};

class KeyedPipelineSink final : public PipelineSink {
 public:
  KeyedPipelineSink(std::unique_ptr<Transport> transport,
                    std::unique_ptr<DrivenCheckpointStore> store,
                    std::chrono::milliseconds shutdown_timeout)
      : sink_(std::move(transport), std::move(store), shutdown_timeout) {}

  EventSink& events() override { return sink_; }
  CheckpointStore& checkpoints() override { return sink_.checkpoints(); }
  std::optional<MonoTime> checkpoint_pending_since() const override {
    return sink_.checkpoint_pending_since();
  }
  std::string broker_trouble() const override { return sink_.broker_trouble(); }
  std::string checkpoint_trouble() const override { return sink_.checkpoint_trouble(); }
  const DeliveryCounts* counts() const override { return &sink_.counts(); }
  const KeyedSink* keyed() const override { return &sink_; }

 private:
  KeyedSink sink_;
};

class BrokerlessSink final : public PipelineSink {
 public:
  explicit BrokerlessSink(std::unique_ptr<EventSink> sink) : sink_(std::move(sink)) {}

  EventSink& events() override { return *sink_; }
  std::string broker_trouble() const override { return sink_->trouble(); }

 private:
  std::unique_ptr<EventSink> sink_;
};

class FailedSink final : public EventSink {
 public:
  explicit FailedSink(Error error) : error_(std::move(error)) {
    error_.stops = true;
    if (error_.kind == ErrorKind::transient) {
      error_.kind = ErrorKind::fatal;  // restart() would not make a client.
    }
  }

  Result<> drive(Now /*now*/) override { return fail(error_); }
  std::optional<MonoTime> deadline() const override { return std::nullopt; }
  ProduceResult produce(const Record& /*record*/, std::uint64_t /*sequence*/,
                        ProduceOptions /*options*/, Now /*now*/) override {
    return ProduceStatus::busy;
  }
  bool next_report(SinkReport& /*report*/) override { return false; }
  void restart(Now /*now*/) override {}
  std::string trouble() const override { return error_.message; }

 private:
  Error error_;
};

/// A broker behind KeyedSink.
struct TransportKind {
  Result<> (*check)(const PipelineConfig&);
  Result<std::unique_ptr<Transport>> (*make)(EventLoop&, const PipelineConfig&, const LogFunction&);
};

Result<> check_sqs(const PipelineConfig& config) {
  OUTRIDER_TRY(check_sqs_config(config.sqs));
  if (!config.dead_letters.topic.empty() &&
      config.sqs.queue_url.find("${topic}") == std::string::npos) {
    return fail(ErrorKind::configuration,
                "dead_letters.topic is set, and sqs.queue_url is one queue for all topics: dead "
                "letters would arrive among the events",
                "put ${topic} into the queue's name, or remove dead_letters.topic to keep them in "
                "the table");
  }
  return {};
}

Result<TransportKind> transport_kind(SinkKind sink) {
  if (sink == SinkKind::sqs) {
    return TransportKind{
        check_sqs, [](EventLoop& loop, const PipelineConfig& config, const LogFunction& /*log*/) {
          return make_sqs_transport(loop, config.sqs);
        }};
  }
#ifdef OUTRIDER_RABBITMQ_VERSION
  return TransportKind{
      [](const PipelineConfig& config) { return check_rabbitmq_settings(config, resolve_secret); },
      [](EventLoop& loop, const PipelineConfig& config, const LogFunction& log) {
        return make_rabbitmq_transport(loop, config, resolve_secret, log);
      }};
#else
  return fail(ErrorKind::configuration,
              "the section \"rabbitmq\" needs the library rabbitmq-c, which this build lacks",
              "use a release package or the image, or install librabbitmq-dev and build again");
#endif
}

Result<std::unique_ptr<PipelineSink>> open_keyed_sink(EventLoop& loop, const PipelineConfig& config,
                                                      RelayLog& observer) {
  OUTRIDER_TRY(check_keyed_sink(config));
  OUTRIDER_TRY(const TransportKind kind, transport_kind(config.sink()));
  OUTRIDER_TRY(auto transport, kind.make(loop, config, observer.sink_notes()));
  std::unique_ptr<DrivenCheckpointStore> store;
  if (uses_checkpoint_table(config)) {
    store = make_checkpoint_table(
        loop, config, [dsn = checkpoint_dsn(config)] { return resolve_conninfo(dsn); },
        observer.source_notes());
  }
  auto sink = std::make_unique<KeyedPipelineSink>(
      std::move(transport), std::move(store),
      std::chrono::milliseconds(config.limits.shutdown_timeout_ms));
  observer.know_codes_of(*sink->counts());
  return std::unique_ptr<PipelineSink>(std::move(sink));
}

}  // namespace

Result<std::unique_ptr<PipelineSink>> open_sink(EventLoop& loop, const PipelineConfig& config,
                                                RelayLog& observer) {
  if (config.sink() != SinkKind::kafka) {
    return open_keyed_sink(loop, config, observer);
  }
  // The limits are looked at again for every new producer.
  OUTRIDER_TRY(auto sink,
               KafkaProducerSink::create(
                   loop, [&config] { return producer_settings(config); }, observer.sink_notes()));
  return std::unique_ptr<PipelineSink>(std::make_unique<KafkaPipelineSink>(std::move(sink)));
}

std::unique_ptr<PipelineSink> open_dry_run_sink(std::FILE* out) {
  return std::make_unique<BrokerlessSink>(std::make_unique<NdjsonSink>(out));
}

std::unique_ptr<PipelineSink> make_failed_sink(Error error) {
  return std::make_unique<BrokerlessSink>(std::make_unique<FailedSink>(std::move(error)));
}

Result<> check_keyed_sink(const PipelineConfig& config) {
  OUTRIDER_TRY(const TransportKind kind, transport_kind(config.sink()));
  const std::string& letters = config.dead_letters.topic;
  if (const std::string fault = topic_name_fault(letters, config.sink());
      !letters.empty() && !fault.empty()) {
    return fail(ErrorKind::configuration,
                "dead_letters.topic \"" + shown(letters) + "\" is not a valid topic name: " + fault,
                "name another topic, or remove it to keep dead letters in the table");
  }
  return kind.check(config);
}

const char* rabbitmq_library_version() {
#ifdef OUTRIDER_RABBITMQ_VERSION
  return OUTRIDER_RABBITMQ_VERSION;
#else
  return "";
#endif
}

}  // namespace outrider
