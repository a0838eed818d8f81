// KeyedDriver is the base class of the drivers for sinks built on KeyedSink.
//
// It checks the secrets in the broker's configuration section and the dead-letter topic, and builds
// the sink from the broker's transport and the checkpoint table. Errors are `configuration`.
#pragma once

#include <cstdint>
#include <memory>

#include "sinks/driver/sink_driver.h"
#include "sinks/keyed/transport.h"

namespace outrider {

class KeyedDriver : public SinkDriver {
 public:
  void check(const PipelineConfig& config, PipelineCheck& found) const final;
  Result<std::unique_ptr<PipelineSink>> open(SinkContext context) const final;
  Result<std::unique_ptr<CheckpointPlace>> position_topic(const PipelineConfig& config) const final;

 protected:
  /// Returns the patience for a failing message that suits the pipeline's source.
  static std::int64_t fitting_patience_ms(const PipelineConfig& config, std::int64_t configured_ms);

 private:
  /// Validates the broker's settings. It must not connect, and must tolerate unresolvable secrets.
  virtual Result<> check_transport(const PipelineConfig& config) const = 0;
  /// Creates the broker's transport. It is called only after check_transport() has succeeded.
  virtual Result<std::unique_ptr<Transport>> make_transport(const SinkContext& context) const = 0;

  Result<> check_settings(const PipelineConfig& config) const;
};

}  // namespace outrider
