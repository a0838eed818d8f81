// Parses the command line, and runs the command that it names.
//
// It also answers --help and --version, and reports a mistake in the command line with kExitUsage.
#pragma once

#include <vector>

#include "commands/shared/flags/command_line.h"

namespace outrider {

using AddCommand = void (*)(CLI::App& app, CommandLine& line);

/// Commands that the help lists under one heading.
struct CommandGroup {
  const char* heading;
  std::vector<AddCommand> commands;
};

/// Returns the exit code of the process.
int dispatch(int argc, char** argv, const std::vector<CommandGroup>& groups);

}  // namespace outrider
