// The flags by which commands find their configuration, and what they become. Pure, but that the
// environment is read.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "commands/connector_source.h"
#include "outrider/config/load.h"

namespace CLI {
class App;
}

namespace outrider {

struct ConfigFlags {
  std::string path;
  std::vector<std::string> sets;
  ConnectorFlags connector;
  std::optional<ConnectorSource> source;  ///< Outlives the requests that read through it.
};

void add_config_flags(CLI::App& command, ConfigFlags& flags);
void add_connector_details(CLI::App& command, ConnectorFlags& flags);
/// For commands that also take a connector's file.
void add_connector_flags(CLI::App& command, ConfigFlags& flags);
void add_connector_tables(CLI::App& command, ConnectorFlags& flags);

LoadRequest request_of(ConfigFlags& flags);

}  // namespace outrider
