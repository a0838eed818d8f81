// `outrider forget-position`: the next start adopts the slot as it is.
#pragma once

#include <string>

#include "base/result.h"
#include "commands/shared/flags/command_line.h"
#include "config/load.h"

namespace outrider {

struct ForgetFlags {
  std::string pipeline;  ///< Needed if the configuration has several.
  std::string database;  ///< Empty: the one that source.dsn names.
  bool force = false;    ///< Do not ask whether the position is in use.
  bool accept_loss = false;
  GivenFlags given;  ///< For the commands that it advises.
};

/// Prints what was done.
Result<> forget_command(const LoadRequest& request, const ForgetFlags& flags);

/// Adds the command, with its flags and help, to the command line.
void add_forget(CLI::App& app, CommandLine& line);

}  // namespace outrider
