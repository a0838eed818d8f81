#include "service/pipeline/pipeline_sink.h"

#include <utility>

#include "postgres/checkpoints/checkpoint_table.h"
#include "service/pipeline/dsn_provider.h"
#include "sinks/stdout/ndjson_sink.h"

namespace outrider {
namespace {

class BrokerlessSink final : public PipelineSink {
 public:
  explicit BrokerlessSink(std::unique_ptr<EventSink> sink) : sink_(std::move(sink)) {}

  EventSink& events() override { return *sink_; }
  Trouble broker_trouble() const override { return sink_->trouble(); }

 private:
  std::unique_ptr<EventSink> sink_;
};

class FailedSink final : public EventSink {
 public:
  explicit FailedSink(Error error) : error_(std::move(error)) {
    error_.stops = true;
    if (error_.kind == ErrorKind::transient) {
      // Make the error from opening the sink fatal: this placeholder never tries to open it again.
      error_.kind = ErrorKind::fatal;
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
  Trouble trouble() const override { return error_; }

 private:
  Error error_;
};

}  // namespace

const SinkDriver& driver_of(SinkKind sink) {
#define OUTRIDER_SINK(name, Settings) &name##_driver(),
  const SinkDriver* const drivers[] = {OUTRIDER_SINKS(OUTRIDER_SINK)};
#undef OUTRIDER_SINK
  return *drivers[static_cast<std::uint8_t>(sink)];
}

Result<std::unique_ptr<PipelineSink>> open_sink(EventLoop& loop, const PipelineConfig& config,
                                                RelayLog& observer, HandlerQueue* handler_queue) {
  SinkContext context{loop, config, observer.sink_notes(), nullptr, handler_queue};
  if (uses_checkpoint_table(config)) {
    context.checkpoint_table = make_checkpoint_table(
        loop, config, dsn_provider(checkpoint_dsn(config)), observer.source_notes());
  }
  return driver_of(config.sink()).open(std::move(context));
}

std::unique_ptr<PipelineSink> open_dry_run_sink(std::FILE* out) {
  return std::make_unique<BrokerlessSink>(std::make_unique<NdjsonSink>(out));
}

std::unique_ptr<PipelineSink> make_failed_sink(Error error) {
  return std::make_unique<BrokerlessSink>(std::make_unique<FailedSink>(std::move(error)));
}

}  // namespace outrider
