// PipelineSink: an open sink together with its checkpoint store and its statistics.
//
// A SinkDriver creates it, and a pipeline or a republish owns it. Thread: loop.
#pragma once

#include <optional>
#include <string>

#include "outrider/base/delivery_counts.h"
#include "outrider/ports/checkpoint_store.h"
#include "outrider/ports/sink.h"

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

}  // namespace outrider
