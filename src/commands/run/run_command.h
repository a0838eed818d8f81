// `outrider run` relays events until it is stopped.
//
// The command only loads the configuration, and hands it to the Daemon of service/daemon.
#pragma once

#include "commands/shared/flags/command_line.h"
#include "service/daemon/daemon.h"
#include "service/daemon/run_end.h"

namespace outrider {

struct RunFlags {
  RunRequest request;
  UntilFlags until;
};

/// Returns an exit code only if the relay cannot start. Otherwise it ends the process itself.
int run_command(ConfigFlags& flags, RunRequest request, const UntilFlags& until);

/// Adds the command, with its flags and help, to the command line.
void add_run(CLI::App& app, CommandLine& line);

}  // namespace outrider
