// The driver of the handler sink, which only a service that embeds the relay can open.
#include "sinks/handler/handler_transport.h"
#include "sinks/keyed/keyed_driver.h"

namespace outrider {
namespace {

class HandlerDriver final : public KeyedDriver {
 public:
  std::vector<Check> doctor_checks() const override { return {}; }
  std::vector<Check> run_doctor(const SinkQuestion& /*question*/) const override { return {}; }
  std::string destination(const PipelineConfig& /*config*/) const override { return "handler"; }

 private:
  Result<> check_transport(const PipelineConfig& config) const override {
    if (config.dead_letters.topic.empty()) return {};
    return fail(ErrorKind::configuration,
                "dead_letters.topic is set, so dead letters would go to the handler that has "
                "failed on them",
                "remove dead_letters.topic to keep them in the table");
  }

  Result<std::unique_ptr<Transport>> make_transport(const SinkContext& context) const override {
    const PipelineConfig& pipeline = context.config;
    if (context.handler_queue == nullptr) {
      return fail(ErrorKind::configuration,
                  "pipeline \"" + pipeline.name +
                      "\" has the sink \"handler\", which only a service that embeds the relay has",
                  "start that service with this file (docs/guides/embedding.md); to print the "
                  "waiting events, add --dry-run");
    }
    HandlerConfig config = pipeline.handler;
    config.patience_ms = fitting_patience_ms(pipeline, config.patience_ms);
    return make_handler_transport(context.loop, *context.handler_queue, pipeline.name, config,
                                  context.log);
  }
};

}  // namespace

const SinkDriver& handler_driver() {
  static const HandlerDriver driver;
  return driver;
}

}  // namespace outrider
