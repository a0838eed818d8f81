// PipelineSink: a sink together with its checkpoint store and its figures, whichever the broker.
//
// The one place that knows which sinks there are: a pipeline and a republish open theirs here.
// Thread: loop; nothing connects or blocks before the first drive(). Errors: `configuration` for
// settings that are wrong, a secret that is missing, or a sink that this build lacks.
#pragma once

#include <cstdio>
#include <memory>
#include <optional>
#include <string>

#include "outrider/base/delivery_counts.h"
#include "outrider/config/config.h"
#include "outrider/loop/event_loop.h"
#include "outrider/ports/checkpoint_store.h"
#include "outrider/ports/sink.h"
#include "pipeline/relay_log.h"

namespace outrider {

class KafkaProducerSink;
class KeyedSink;

class PipelineSink {
 public:
  virtual ~PipelineSink() = default;

  virtual EventSink& events() = 0;
  /// Driven with events().
  virtual CheckpointStore& checkpoints() { return no_checkpoints_; }
  virtual std::optional<MonoTime> checkpoint_pending_since() const { return std::nullopt; }

  /// Why the broker takes no records; empty if it does.
  virtual std::string broker_trouble() const = 0;
  /// The same of a checkpoint store that is not in the broker.
  virtual std::string checkpoint_trouble() const { return {}; }

  /// Null where there is no broker.
  virtual const DeliveryCounts* counts() const { return nullptr; }
  /// For the figures that only one kind of sink has; null for the others.
  virtual const KafkaProducerSink* kafka() const { return nullptr; }
  virtual const KeyedSink* keyed() const { return nullptr; }

  /// Only the destructor may follow. True: that may take seconds, and may run on any thread.
  virtual bool leave_loop() { return false; }

 private:
  NoCheckpoints no_checkpoints_;
};

/// The sink that the configuration names. `config` and `observer` outlive it.
Result<std::unique_ptr<PipelineSink>> open_sink(EventLoop& loop, const PipelineConfig& config,
                                                RelayLog& observer);

/// Prints the records.
std::unique_ptr<PipelineSink> open_dry_run_sink(std::FILE* out);

/// In place of a sink that could not be opened: stops the pipeline at its first turn.
std::unique_ptr<PipelineSink> make_failed_sink(Error error);

/// What open_sink() refuses of RabbitMQ's or SQS's settings.
Result<> check_keyed_sink(const PipelineConfig& config);

/// Of rabbitmq-c; empty in a build without it.
const char* rabbitmq_library_version();

}  // namespace outrider
