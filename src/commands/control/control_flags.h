// Adds a command that control_command() carries out, with the flags that all of them have.
#pragma once

#include <string>

#include "commands/shared/flags/command_line.h"
#include "commands/shared/relay/relay_flags.h"

namespace outrider {

/// `request` is the command's name in the control protocol, such as "dead-letters.list".
CLI::App* add_control(CLI::App& parent, CommandLine& line, CommandFlags& flags, const char* name,
                      const char* help, const std::string& request);

void add_timeout(CLI::App& command, CommandFlags& flags);

}  // namespace outrider
