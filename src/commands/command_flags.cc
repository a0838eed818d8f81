#include "commands/command_flags.h"

#include <unistd.h>

#include <CLI/CLI.hpp>

namespace outrider {

void add_config_flags(CLI::App& command, ConfigFlags& flags) {
  command.add_option("-c,--config", flags.path, "configuration file (YAML)");
  command.add_option("--set", flags.sets,
                     "one option, e.g. --set pipelines.0.source.slot=orders (may be repeated)");
}

void add_connector_details(CLI::App& command, ConnectorFlags& flags) {
  command.add_option("--bootstrap-servers", flags.bootstrap_servers,
                     "the brokers, HOST:PORT, for a connector's file or a starter configuration");
}

void add_connector_flags(CLI::App& command, ConfigFlags& flags) {
  command
      .add_option("--debezium", flags.connector.path,
                  "a Debezium connector's file in place of a configuration")
      ->excludes("--config");
  add_connector_details(command, flags.connector);
}

void add_connector_tables(CLI::App& command, ConnectorFlags& flags) {
  command.add_option("--table", flags.tables,
                     "an outbox table or pattern, in place of the file's lists (may be repeated)");
}

LoadRequest request_of(ConfigFlags& flags) {
  LoadRequest request;
  if (!flags.connector.path.empty()) {
    flags.source.emplace(flags.connector);
    flags.source->add_to(request);
  }
  if (!flags.path.empty()) {
    request.path = flags.path;
  }
  request.environment = environment_of(environ);
  request.sets = flags.sets;
  return request;
}

}  // namespace outrider
