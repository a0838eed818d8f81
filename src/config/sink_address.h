// Resolves the addresses of a pipeline's sink once, for code that compares them.
//
// The result is for a PipelineProfile, and not for connecting: a sink reads its secrets anew at
// each use. Any thread that may call getenv.
#pragma once

#include "config/config.h"

namespace outrider {

/// An address whose reference cannot be resolved here, as in an administrator's shell, is empty.
PipelineConfig with_resolved_addresses(PipelineConfig config);

}  // namespace outrider
