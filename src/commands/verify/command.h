// `outrider verify`: compares the rows in the outbox tables with what a consumer finds in Kafka.
//
// Checks one pipeline after the other; an error in one does not stop the rest. Changes nothing
// unless asked to republish. Blocks, prints its report and returns the exit code.
#pragma once

#include "base/exit_code.h"
#include "commands/shared/flags/command_line.h"
#include "commands/verify/options.h"
#include "config/load.h"

namespace outrider::verify {

int run_verify(const LoadRequest& request, Options options);

}  // namespace outrider::verify

namespace outrider {

/// Adds the command, with its flags and help, to the command line.
void add_verify(CLI::App& app, CommandLine& line);

}  // namespace outrider
