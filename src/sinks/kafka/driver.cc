// The Kafka sink's driver, which validates its settings, opens the sink and runs its doctor checks.
#include <utility>

#include "outrider/sinks/driver/sink_driver.h"
#include "sinks/kafka/checkpoints/position_topic_place.h"
#include "sinks/kafka/doctor.h"
#include "sinks/kafka/pipeline_settings.h"
#include "sinks/kafka/producer.h"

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
  Trouble broker_trouble() const override { return sink_->trouble(); }
  const DeliveryCounts* counts() const override { return &sink_->stats(); }
  const KafkaProducerSink* kafka() const override { return sink_.get(); }
  // Detaches the sink from the event loop so that another thread can destroy it: aborting a
  // transaction and joining librdkafka's threads may take seconds.
  bool leave_loop() override {
    sink_->leave_loop();
    return true;
  }

 private:
  std::unique_ptr<KafkaProducerSink> sink_;
};

class KafkaDriver final : public SinkDriver {
 public:
  void check(const PipelineConfig& config, PipelineCheck& found) const override {
    check_kafka_settings(config, found);
  }

  Result<std::unique_ptr<PipelineSink>> open(SinkContext context) const override {
    // Every new producer reads the settings again, to pick up reloaded limits and rotated secrets.
    const auto settings = [&config = context.config] { return producer_settings(config); };
    OUTRIDER_TRY(auto sink,
                 KafkaProducerSink::create(context.loop, settings, std::move(context.log)));
    return std::unique_ptr<PipelineSink>(std::make_unique<KafkaPipelineSink>(std::move(sink)));
  }

  Result<std::unique_ptr<CheckpointPlace>> position_topic(
      const PipelineConfig& config) const override {
    OUTRIDER_TRY(ProducerSettings settings, producer_settings(config));
    return make_position_topic_place(std::move(settings));
  }

  std::vector<Check> doctor_checks() const override { return list_checks(kafka_checks()); }

  std::vector<Check> run_doctor(const SinkQuestion& question) const override {
    return evaluate_checks(kafka_checks(), read_kafka(question));
  }

  std::string destination(const PipelineConfig& config) const override {
    return config.kafka.bootstrap_servers.raw;
  }
};

}  // namespace

const SinkDriver& kafka_driver() {
  static const KafkaDriver driver;
  return driver;
}

}  // namespace outrider
