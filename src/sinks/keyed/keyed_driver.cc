#include "sinks/keyed/keyed_driver.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "config/secrets.h"
#include "config/sink_section.h"
#include "core/route/topic_name.h"
#include "sinks/keyed/keyed_sink.h"

namespace outrider {
namespace {

DeadLetterConfig letter_policy(const PipelineConfig& config) {
  DeadLetterConfig letters = config.dead_letters;
  // A polled row that is refused comes again by itself.
  if (config.source.mode == SourceMode::polling) letters.automatic_retry = AutomaticRetry::on;
  return letters;
}

class KeyedPipelineSink final : public PipelineSink {
 public:
  KeyedPipelineSink(std::unique_ptr<Transport> transport,
                    std::unique_ptr<DrivenCheckpointStore> store, const PipelineConfig& config)
      : sink_(std::move(transport), std::move(store), letter_policy(config)) {}

  EventSink& events() override { return sink_; }
  CheckpointStore& checkpoints() override { return sink_.checkpoints(); }
  std::optional<MonoTime> checkpoint_pending_since() const override {
    return sink_.checkpoint_pending_since();
  }
  Trouble broker_trouble() const override { return sink_.broker_trouble(); }
  Trouble checkpoint_trouble() const override { return sink_.checkpoint_trouble(); }
  const DeliveryCounts* counts() const override { return &sink_.counts(); }
  const KeyedSink* keyed() const override { return &sink_; }

 private:
  KeyedSink sink_;
};

}  // namespace

void KeyedDriver::check(const PipelineConfig& config, PipelineCheck& found) const {
  const SinkSection section = sink_section_of(config);
  for (const SecretText& secret : section.secrets) found.resolved(secret, resolve_secret(secret));
  // Validate the sink's settings only if no required option is missing, since the configuration
  // loader already reports missing options.
  if (section.complete) found.add(check_settings(config));
}

Result<std::unique_ptr<PipelineSink>> KeyedDriver::open(SinkContext context) const {
  OUTRIDER_TRY(check_settings(context.config));
  OUTRIDER_TRY(auto transport, make_transport(context));
  return std::unique_ptr<PipelineSink>(std::make_unique<KeyedPipelineSink>(
      std::move(transport), std::move(context.checkpoint_table), context.config));
}

Result<std::unique_ptr<CheckpointPlace>> KeyedDriver::position_topic(
    const PipelineConfig& config) const {
  return fail(ErrorKind::configuration,
              std::string(words_of(config.sink()).name) + " has no position topic",
              "look for the checkpoint in the table outrider.checkpoints");
}

// A polled row that fails holds up its whole batch, and is retried from the table anyway.
std::int64_t KeyedDriver::fitting_patience_ms(const PipelineConfig& config,
                                              std::int64_t configured_ms) {
  constexpr std::int64_t kPolledMaxMs = 1'000;
  const bool is_polled = config.source.mode == SourceMode::polling;
  return is_polled ? std::min(configured_ms, kPolledMaxMs) : configured_ms;
}

Result<> KeyedDriver::check_settings(const PipelineConfig& config) const {
  const std::string& letters = config.dead_letters.topic;
  if (const std::string fault = topic_name_fault(letters, config.sink());
      !letters.empty() && !fault.empty()) {
    return fail(ErrorKind::configuration,
                "dead_letters.topic \"" + shown(letters) + "\" is not a valid topic name: " + fault,
                "name another topic, or remove it to keep dead letters in the table");
  }
  return check_transport(config);
}

}  // namespace outrider
