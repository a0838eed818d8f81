// The flags by which commands find their configuration, and what they become. Pure, but that the
// environment is read.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "commands/shared/flags/connector_source.h"
#include "config/load.h"
#include "service/pipeline/advised_commands.h"

namespace CLI {
class App;
class Option;
}  // namespace CLI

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
/// The flags of a command that reads a configuration file, or a connector's file in its place.
void add_source_flags(CLI::App& command, ConfigFlags& flags);

/// Lets a numeric flag take a duration such as "2m" too. A bare number counts in `unit`.
CLI::Option* as_duration(CLI::Option* option,
                         std::chrono::milliseconds unit = std::chrono::seconds(1));
/// Adds --since and --until. `subject` begins their help: "only rows inserted".
void add_time_range(CLI::App& command, const std::string& subject, std::string& since,
                    std::string& until);

/// Makes an empty value an error in this command and all below it, so that an unset shell variable
/// cannot widen a selection. Call it after the last flag is added.
void refuse_empty_values(CLI::App& command);

LoadRequest request_of(ConfigFlags& flags);
GivenFlags given_flags_of(const ConfigFlags& flags);

}  // namespace outrider
