// `outrider check-config`: everything that is wrong with a configuration, told at once.
//
// Loads it and checks each pipeline as far as that goes without a connection. A secret that cannot
// be read here is a warning, since the machine that checks need not be the one that runs; the
// checks go on with a stand-in for it. Secrets are never shown.
#pragma once

#include "base/result.h"
#include "commands/shared/flags/command_line.h"
#include "config/config.h"
#include "config/load.h"

namespace outrider {

/// The command; returns its exit code. `print`: show the effective values on standard output.
/// `asks_database`: where it answers, fail for whatever in it would stop `run`.
int check_config_command(const LoadRequest& request, bool print, bool asks_database);

/// Adds the command, with its flags and help, to the command line.
void add_check_config(CLI::App& app, CommandLine& line);

}  // namespace outrider
