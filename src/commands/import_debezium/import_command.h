// `outrider import-debezium` prints the configuration that is equivalent to a connector's file.
//
// It blocks while it looks up the connector's tables in the database.
#pragma once

#include "commands/shared/flags/command_line.h"
#include "commands/shared/flags/connector_source.h"

namespace outrider {

/// Runs the command, and returns its exit code.
int import_command(const ConnectorFlags& flags);

/// Adds the command, with its flags and help, to the command line.
void add_import(CLI::App& app, CommandLine& line);

}  // namespace outrider
