// The commands that print documentation: the options, the pages of the reference, the completion
// scripts and the man page. They connect to nothing.
#pragma once

#include "commands/shared/flags/command_line.h"

namespace outrider {

/// Adds them all to the command line.
void add_documentation(CLI::App& app, CommandLine& line);

}  // namespace outrider
