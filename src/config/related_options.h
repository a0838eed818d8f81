// Related options: numbers that bound each other, such as the first and the longest pause.
//
// A default gives way to a value that the user has set, so an option that is set alone is never at
// odds with one that nobody wrote, and a release may change a default. Only values that the user
// has set against each other are a fault. Pure; no state.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "outrider/config/load.h"

namespace outrider {

struct OrderFault {
  std::string path;  ///< Of the option to blame: "pipelines[0].source.reconnect_first_ms".
  std::string what;
};

/// Moves the defaults of that pipeline out of the way; returns what is still out of order.
std::vector<OrderFault> fit_related_options(LoadedConfig& loaded, std::size_t pipeline);

}  // namespace outrider
