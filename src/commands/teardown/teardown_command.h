// `outrider teardown`: drop the slot and the publication of a pipeline, after asking.
//
// Refuses while somebody reads the slot, and while events are unsent unless their loss is accepted.
// Says what goes and what stays: a slot that is left behind keeps WAL until the disk is full.
// Tables stay unless they are asked for; a dead-letter table that holds letters stays in any case.
// So does whatever another reader of the database may use (sharing/other_users.h).
// Blocks; a command of its own. Errors: configuration, with what to do first.
#pragma once

#include <string>

#include "base/result.h"
#include "commands/shared/flags/command_line.h"
#include "config/load.h"

namespace outrider {

struct TeardownFlags {
  std::string dsn;
  std::string pipeline;
  std::string slot;  ///< Empty, like publication: the configuration's.
  std::string publication;
  bool yes = false;
  bool tables = false;
  bool accept_loss = false;
  GivenFlags given;  ///< For the commands that teardown advises.
};

Result<> teardown_command(const LoadRequest& request, const TeardownFlags& flags);

/// Adds the command, with its flags and help, to the command line.
void add_teardown(CLI::App& app, CommandLine& line);

}  // namespace outrider
