// `outrider sql`: list the files of sql/, or print one, from the copies in the binary.
//
// Connects to nothing. The only error is an unknown name.
#pragma once

#include <string>

#include "base/result.h"
#include "commands/shared/flags/command_line.h"

namespace outrider {

/// Prints the named file, or lists all files if `name` is empty.
Result<> sql_command(const std::string& name);

/// Adds the command, with its flags and help, to the command line.
void add_sql(CLI::App& app, CommandLine& line);

}  // namespace outrider
