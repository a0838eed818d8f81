// Determines a pipeline's sink, and finds the options that this sink does not support.
//
// Setting any option in a sink's section, by file, environment variable or flag, selects that sink.
// The loader stores the choice in RouteConfig::sink, which is all that other modules consult. Pure.
#pragma once

#include <cstddef>
#include <vector>

#include "config/load.h"
#include "config/options.h"
#include "config/problems.h"

namespace outrider {

struct SinkChoice {
  SinkKind sink = kDefaultSink;
  bool named = false;  ///< Whether the configuration names a sink; if not, Kafka is assumed.
  std::vector<OptionFault> faults;
};

/// Determines the pipeline's sink. An option with an invalid value (in `problems`) still selects
/// its sink.
SinkChoice choose_sink(const LoadedConfig& loaded, std::size_t pipeline, const Problems& problems);

}  // namespace outrider
