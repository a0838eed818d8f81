// Related options are numbers that bound each other, such as the first and the longest backoff.
//
// A default is adjusted to fit a value that the user has set, so an option set alone never
// conflicts with a default, and a release may change defaults. Only a conflict between explicit
// values is an error. Pure; no state.
#pragma once

#include <cstddef>
#include <vector>

#include "config/load.h"
#include "config/options.h"

namespace outrider {

/// Adjusts the pipeline's defaults to its explicit values, and returns the remaining conflicts.
std::vector<OptionFault> fit_related_options(LoadedConfig& loaded, std::size_t pipeline);

}  // namespace outrider
