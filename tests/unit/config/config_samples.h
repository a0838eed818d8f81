// Texts and helpers that the tests of the config room share.
#pragma once

#include <string>

#include "config/layers.h"
#include "config/load.h"

namespace outrider {

/// One pipeline that names no sink, with `more` appended inside it (four spaces deep).
inline std::string sinkless_file(const std::string& more = {}) {
  return "version: 1\n"
         "pipelines:\n"
         "  - name: orders\n"
         "    source: {dsn: host=db, slot: orders}\n" +
         more;
}

/// The smallest file that loads, with `more` appended in the same way.
inline std::string minimal_file(const std::string& more = {}) {
  return sinkless_file("    kafka: {bootstrap_servers: \"k:9092\"}\n" + more);
}

/// The message of the error, or "" if the text loads.
inline std::string problem_of(const std::string& text, const LoadRequest& request = {}) {
  Result<LoadedConfig> loaded = load_config_text("o.yaml", text, request);
  return loaded ? "" : loaded.error().message;
}

}  // namespace outrider
