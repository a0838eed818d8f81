// Which sink a pipeline names, and what it writes that this sink cannot give.
//
// A sink is named by any option of its section, in the file, a variable or a flag. The loading
// stores the choice in RouteConfig::sink; the other modules never look at what was written. Pure.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "config/problems.h"
#include "outrider/config/load.h"

namespace outrider {

struct SinkChoice {
  struct Fault {
    std::string path;  ///< Of an option.
    std::string what;
  };

  SinkKind sink = kDefaultSink;
  bool named = false;  ///< Else Kafka is assumed.
  std::vector<Fault> faults;
};

/// `problems` are those of the layers: an option with a wrong value names its sink all the same.
SinkChoice choose_sink(const LoadedConfig& loaded, std::size_t pipeline, const Problems& problems);

}  // namespace outrider
