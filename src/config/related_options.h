// Related options are numbers that bound each other, such as the first and the longest backoff.
//
// A default is adjusted to fit a value that the user has set, so an option set alone never
// conflicts with a default, and a release may change defaults. Only a conflict between explicit
// values is an error. Pure; no state.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "outrider/config/load.h"

namespace outrider {

struct OrderFault {
  std::string path;  ///< The offending option, such as "pipelines[0].source.reconnect_first_ms".
  std::string what;
};

/// Adjusts the pipeline's defaults to its explicit values, and returns the remaining conflicts.
std::vector<OrderFault> fit_related_options(LoadedConfig& loaded, std::size_t pipeline);

}  // namespace outrider
