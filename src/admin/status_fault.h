// The fault of a running pipeline, as members of its status.
//
// Gathers the facts that admin/fault.h puts into words. Owns nothing. Thread: loop.
#pragma once

#include "outrider/base/json.h"
#include "pipeline/supervised_pipeline.h"

namespace outrider {

/// Why the pipeline is not ready, and what to do; empty if it is ready.
std::string unready_cause(const SupervisedPipeline& supervised);

/// Writes message, detail and fault. `exiting`: the process ends, so no command can restart it.
void append_fault(JsonWriter& json, const SupervisedPipeline& supervised, Now now,
                  bool exiting = false);

}  // namespace outrider
