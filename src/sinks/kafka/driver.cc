// The Kafka sink's driver, which validates its settings, opens the sink and runs its doctor checks.
#include <utility>

#include "sinks/driver/sink_driver.h"
#include "sinks/kafka/checkpoints/position_topic_place.h"
#include "sinks/kafka/doctor.h"
#include "sinks/kafka/pipeline_settings.h"
#include "sinks/kafka/producer.h"

namespace outrider {
namespace {

class KafkaDriver final : public SinkDriver {
 public:
  void check(const PipelineConfig& config, PipelineCheck& found) const override {
    check_kafka_settings(config, found);
  }

  Result<std::unique_ptr<PipelineSink>> open(SinkContext context) const override {
    // Every new producer reads the settings again, to pick up reloaded limits and rotated secrets.
    const auto settings = [&config = context.config] { return producer_settings(config); };
    return KafkaProducerSink::create(context.loop, settings, std::move(context.log));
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
