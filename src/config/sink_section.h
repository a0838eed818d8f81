// Collects the secrets of a pipeline's sink, and checks that its required options are set.
//
// Both come from the option table, so drivers need no list of their own. Pure.
#pragma once

#include <vector>

#include "config/config.h"

namespace outrider {

struct SinkSection {
  std::vector<SecretText> secrets;  ///< The sink's unresolved secrets, in option order.
  bool complete = true;             ///< True if every required option of the sink has a value.
};

SinkSection sink_section_of(PipelineConfig config);

}  // namespace outrider
