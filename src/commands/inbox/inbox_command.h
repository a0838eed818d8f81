// `outrider inbox`: lists and decides on the dead letters and gaps in a consumer's database.
//
// It needs neither a configuration nor a relay. A retry only makes a letter due, and the running
// inbox does the rest. Letters and results go to standard output, questions and errors to standard
// error. Blocks; for the main thread only.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "commands/shared/flags/command_line.h"

namespace outrider {

enum class InboxVerb : std::uint8_t { list, retry, discard, gaps, accept };

struct InboxFlags {
  std::string dsn;
  std::vector<std::string> numbers;
  std::string consumer;
  std::string type;
  std::string state;
  bool all = false;
  bool json = false;
  bool dry_run = false;
  bool yes = false;
};

/// Returns the exit code.
int inbox_command(InboxVerb verb, const InboxFlags& flags);

void add_inbox(CLI::App& app, CommandLine& line);

}  // namespace outrider
