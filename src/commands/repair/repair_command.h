// `outrider repair`: examines a pipeline after a lost slot or a gap, and sends what it has missed.
//
// It works through the relay that holds the slot, or else runs one itself. It never gives events
// up, adopts a server, resends a whole table or repeats under exactly once: it names such a
// decision, and exits with kExitDecision. Blocks. It can be interrupted and repeated.
#pragma once

#include <cstdint>
#include <string>

#include "base/exit_code.h"
#include "commands/shared/flags/command_line.h"
#include "config/load.h"
#include "service/pipeline/advised_commands.h"

namespace outrider {

struct RepairFlags {
  std::string pipeline;
  std::string socket;
  std::string allow;  ///< "repeats", "late" or empty: the answer to a decision.
  std::int64_t timeout_seconds = 120;
  bool apply = false;
  bool resume = false;
};

Result<ExitCode> repair_command(const LoadRequest& request, GivenFlags given,
                                const RepairFlags& flags);

/// Adds the command, with its flags and help, to the command line.
void add_repair(CLI::App& app, CommandLine& line);

}  // namespace outrider
