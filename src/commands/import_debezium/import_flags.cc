#include <CLI/CLI.hpp>

#include "commands/import_debezium/import_command.h"

namespace outrider {

void add_import(CLI::App& app, CommandLine& line) {
  CLI::App* command = app.add_subcommand(
      "import-debezium", "convert a Debezium connector file to an Outrider configuration");
  ConnectorFlags& flags = line.flags.connector;
  command->add_option("FILE", flags.path, "the connector's file: JSON, properties or YAML")
      ->required()
      ->expected(1);
  add_connector_details(*command, flags);
  add_connector_tables(*command, flags);
  line.add_example(
      *command, "Write a configuration that does what the connector does.",
      "import-debezium connector.json --bootstrap-servers kafka.internal:9092 > imported.yaml");
  command->footer(
      "Prints YAML. Passwords are replaced by environment variables, which you must set.\n"
      "To see how each key is handled: outrider check-config --debezium FILE\n");
  command->callback([&line] { line.code = import_command(line.flags.connector); });
}

}  // namespace outrider
