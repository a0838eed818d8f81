// BatchSender sends the rows of a Batch in the way that was chosen, and counts rows.
//
// It decides nothing, and prints nothing but progress. Blocks. What the constructor's arguments
// refer to must outlive it.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "commands/repair/batches.h"
#include "commands/repair/slot_holder.h"

namespace outrider {

class BatchSender {
 public:
  /// `relay` is asked for the batches whose way is `relay`. It also sends the direct ones if only a
  /// service has the sink.
  BatchSender(const PipelineConfig& config, bool allows_repeats, SlotHolder& relay,
              SqlSession& session, verify::Activity& activity, Log& log,
              std::chrono::seconds timeout)
      : config_(config),
        allows_repeats_(allows_repeats),
        relay_(relay),
        session_(session),
        activity_(activity),
        log_(log),
        timeout_(timeout) {}

  Result<BatchResult> send(const Batch& batch);
  Result<std::uint64_t> count(const verify::Scope& scope);

 private:
  Result<RepublishProgress> republish(const Batch& batch);
  Result<RepublishProgress> republish_here(const RepublishOrder& order);
  Result<BatchResult> ask_kafka(const Batch& batch);

  const PipelineConfig& config_;
  const bool allows_repeats_;
  SlotHolder& relay_;
  SqlSession& session_;
  verify::Activity& activity_;
  Log& log_;
  const std::chrono::seconds timeout_;
};

}  // namespace outrider
