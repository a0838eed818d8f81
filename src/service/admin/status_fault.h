// Adds a running pipeline's current fault to its status JSON.
//
// Collects the pipeline's state, from which admin/fault.h builds the diagnosis. Owns nothing.
// Thread: loop.
#pragma once

#include "base/json.h"
#include "service/pipeline/supervised_pipeline.h"

namespace outrider {

/// Returns why the pipeline is not ready, and what to do; empty if it is ready.
std::string unready_cause(const SupervisedPipeline& supervised);

/// Returns the line of /readyz for a pipeline that is not ready. Probes log it, so it is short.
std::string unready_line(const SupervisedPipeline& supervised);

/// Writes the JSON members `message`, `detail` and `fault`. If the process is `exiting`, the remedy
/// does not suggest `outrider restart`.
void append_fault(JsonWriter& json, const SupervisedPipeline& supervised, Now now,
                  bool exiting = false);

}  // namespace outrider
