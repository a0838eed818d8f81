// What the option table says about the section of a pipeline's sink.
//
// Drivers use it so that they need no list of their own secrets. Pure.
#pragma once

#include <vector>

#include "outrider/config/config.h"

namespace outrider {

struct SinkSection {
  std::vector<SecretText> secrets;  ///< The unresolved values, in the order of the options.
  bool complete = true;             ///< Every required option has a value.
};

SinkSection sink_section_of(PipelineConfig config);

}  // namespace outrider
