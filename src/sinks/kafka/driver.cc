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
  std::string broker_trouble() const override { return sink_->trouble(); }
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

  void explain(SinkOutage& outage) const override {
    const auto mentions = [&outage](std::string_view text) {
      return outage.cause.find(text) != std::string::npos;
    };
    if (mentions(" token")) {
      outage.remedy = "check the source of the login token and its settings";
    } else if (!outage.network_failed && mentions("SASL")) {
      outage.cause = "Kafka refuses the relay's login";
      outage.remedy = "check security.protocol and the sasl.* settings in kafka.properties";
    } else if (!outage.network_failed && mentions("SSL")) {
      outage.cause = "the TLS handshake with Kafka fails";
      outage.remedy = "check security.protocol and the ssl.* settings in kafka.properties";
    } else if (outage.network_failed || mentions("brokers are down")) {
      outage.cause = outage.unreachable;
      outage.remedy =
          "start Kafka, or check kafka.bootstrap_servers and the network; the relay reconnects by "
          "itself";
    }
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
