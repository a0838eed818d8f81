// Parses the command line, and runs the command that it names.
//
// It also answers --help and --version, and reports a mistake in the command line with kExitUsage.
#pragma once

#include "commands/shared/flags/command_line.h"

namespace outrider {

using AddCommands = void (*)(CLI::App& app, CommandLine& line);

/// Returns the exit code of the process.
int dispatch(int argc, char** argv, AddCommands add_commands);

}  // namespace outrider
