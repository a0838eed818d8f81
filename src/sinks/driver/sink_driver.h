// SinkDriver: everything that the rest of the program does with a sink, apart from publishing.
//
// Each sink defines NAME_driver() in src/sinks/NAME/driver.cc. A driver has no state and lives as
// long as the process. A sink that implements Transport derives its driver from KeyedDriver.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/loop/event_loop.h"
#include "config/config.h"
#include "sinks/driver/checkpoint_place.h"
#include "sinks/driver/pipeline_check.h"
#include "sinks/driver/pipeline_sink.h"
#include "sinks/driver/sink_doctor.h"

namespace outrider {

class HandlerQueue;

/// The inputs for opening a sink. The event loop and the configuration must outlive the sink.
struct SinkContext {
  EventLoop& loop;
  const PipelineConfig& config;
  std::function<void(LogLevel, std::string_view)> log;
  /// The store for the PostgreSQL checkpoint table, or null if the pipeline does not use that
  /// table.
  std::unique_ptr<DrivenCheckpointStore> checkpoint_table;
  HandlerQueue* handler_queue = nullptr;  ///< Null unless the relay runs inside a service.
};

class SinkDriver {
 public:
  virtual ~SinkDriver() = default;

  /// Validates the sink's settings and secrets without connecting.
  virtual void check(const PipelineConfig& config, PipelineCheck& found) const = 0;

  /// Creates the sink without connecting or blocking; the sink connects in its first drive().
  virtual Result<std::unique_ptr<PipelineSink>> open(SinkContext context) const = 0;

  /// Lets CLI commands read or delete a checkpoint that is stored in a broker topic. Called only if
  /// the sink supports that (SinkCapabilities::position_topic).
  virtual Result<std::unique_ptr<CheckpointPlace>> position_topic(
      const PipelineConfig& config) const = 0;

  /// Returns an opaque id of the broker that the pipeline publishes to; it is never shown. If two
  /// pipelines have the same id, a topic name means the same topic in both.
  virtual std::string destination(const PipelineConfig& config) const = 0;

  /// Lists the sink's checks for `outrider doctor --list`.
  virtual std::vector<Check> doctor_checks() const = 0;

  /// Queries the broker and evaluates the sink's doctor checks. It may block, but must not publish
  /// anything unless the question asks for it.
  virtual std::vector<Check> run_doctor(const SinkQuestion& question) const = 0;

  /// Returns a line for `outrider --version` if the sink needs an optional library.
  virtual std::string library_version() const { return {}; }
};

#define OUTRIDER_SINK(name, Settings) const SinkDriver& name##_driver();
OUTRIDER_SINKS(OUTRIDER_SINK)
#undef OUTRIDER_SINK

}  // namespace outrider
