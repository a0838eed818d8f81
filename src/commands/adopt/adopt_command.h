// `outrider adopt`: moves a pipeline to the server that has replaced its own.
//
// The relay cannot tell such a successor from a clone, so a person says so. The command ties the
// receipts and the dead letters to the new server and forgets the checkpoint. It sends nothing: the
// next start finds a lost slot, and recovers it. Blocks. It can be repeated after any failure.
#pragma once

#include <string>

#include "base/result.h"
#include "commands/shared/flags/command_line.h"
#include "config/load.h"
#include "service/pipeline/advised_commands.h"

namespace outrider {

struct AdoptFlags {
  std::string pipeline;
  std::string dsn;    ///< An administrator's; empty: source.dsn.
  std::string since;  ///< In place of receipts that did not come along.
  bool apply = false;
  bool force = false;
};

Result<> adopt_command(const LoadRequest& request, const GivenFlags& given,
                       const AdoptFlags& flags);

/// Adds the command, with its flags and help, to the command line.
void add_adopt(CLI::App& app, CommandLine& line);

}  // namespace outrider
