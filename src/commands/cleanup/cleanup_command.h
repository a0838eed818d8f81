// `outrider cleanup --dry-run`: which rows and partitions a relay would remove now.
//
// Asks the server by the same statements as the relay (cleanup_sql.h), and Kafka for what
// the relay has noted about the slot; changes nothing. Blocks. Errors: those of both, and transient
// while the slot is behind, since then nobody can tell what is published.
#pragma once

#include <string>

#include "base/result.h"
#include "commands/shared/flags/command_line.h"
#include "config/load.h"

namespace outrider {

/// The pipeline's `name` is needed if the configuration has several.
Result<> cleanup_command(const LoadRequest& request, const std::string& name);

/// Adds the command, with its flags and help, to the command line.
void add_cleanup(CLI::App& app, CommandLine& line);

}  // namespace outrider
