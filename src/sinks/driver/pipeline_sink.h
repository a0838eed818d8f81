// PipelineSink: an open sink together with its checkpoint store and its statistics.
//
// A SinkDriver creates it, and a pipeline or the republish command owns it. Thread: loop.
#pragma once

#include <optional>
#include <string>

#include "base/delivery_counts.h"
#include "core/ports/checkpoint_store.h"
#include "core/ports/sink.h"

namespace outrider {

class KafkaProducerSink;
class KeyedSink;

class PipelineSink {
 public:
  virtual ~PipelineSink() = default;

  virtual EventSink& events() = 0;
  /// Returns the sink's checkpoint store, whose I/O is advanced by the sink's drive().
  virtual CheckpointStore& checkpoints() { return no_checkpoints_; }
  virtual std::optional<MonoTime> checkpoint_pending_since() const { return std::nullopt; }

  /// Returns why the broker accepts no records, or nothing if it is healthy.
  virtual Trouble broker_trouble() const = 0;
  /// Returns the current error of a checkpoint store outside the broker, if any.
  virtual Trouble checkpoint_trouble() const { return {}; }

  /// Returns the delivery statistics, or null if the sink has no broker.
  virtual const DeliveryCounts* counts() const { return nullptr; }
  /// kafka() and keyed() expose the concrete sink for its metrics; null if it has another type.
  virtual const KafkaProducerSink* kafka() const { return nullptr; }
  virtual const KeyedSink* keyed() const { return nullptr; }

  /// Detaches the sink from the event loop; only destruction may follow. Returns true if
  /// destruction may take seconds, in which case it may run on any thread.
  virtual bool leave_loop() { return false; }

 private:
  NoCheckpoints no_checkpoints_;
};

}  // namespace outrider
