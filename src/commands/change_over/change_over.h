// `outrider change-over`: from polling the outbox table to reading the log, and back.
//
// Both ways there is one moment that every row is before or after: the consistent point of a
// replication slot, with the snapshot that the server exports there. What is before it is published
// the old way, what is after it the new way, so nothing is lost, doubled or out of order. Only
// rows that are not known to be published may arrive late or twice (rows_to_mark.h). The slot's
// existence says who is in charge, so relays that poll may run on: they wait while there is one.
// Each step can be repeated after a crash. Blocks until it is done; SIGINT and SIGTERM end it.
#pragma once

#include <string>

#include "base/result.h"
#include "commands/shared/flags/command_line.h"
#include "config/load.h"

namespace outrider {

struct ChangeOverFlags {
  std::string to;        ///< "wal" or "polling".
  std::string pipeline;  ///< Needed if the configuration has several.
  /// What becomes of rows that are not known to be published: they are marked, or polled.
  bool gap_is_filled = false;
  bool poll_unknown = false;
};

/// The process's exit code, unless it failed before anything was published.
Result<int> change_over_command(const LoadRequest& request, const ChangeOverFlags& flags);

/// Adds the command, with its flags and help, to the command line.
void add_change_over(CLI::App& app, CommandLine& line);

}  // namespace outrider
