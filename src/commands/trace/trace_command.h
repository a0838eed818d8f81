// `outrider trace` says what became of one event, or of the events of one key.
//
// It asks the running relay first. For an event that the relay does not remember, it reads the dead
// letters, the outbox tables and Kafka. A store that cannot be read is named in the answer, and
// does not end the search. The command changes nothing, and may block.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "commands/shared/flags/command_line.h"
#include "commands/shared/relay/control_client.h"
#include "service/pipeline/advised_commands.h"

namespace outrider::trace {

struct TraceFlags {
  std::string id;
  std::string key;
  /// The Kafka topics to search for the event if its outbox row has been deleted.
  std::vector<std::string> topics;
  std::int64_t timeout_seconds = 10;
};

/// Runs `outrider trace` and returns its exit code.
int run_trace(const LoadRequest& request, GivenFlags given, const CommandFlags& control,
              const TraceFlags& flags);

}  // namespace outrider::trace

namespace outrider {

/// Adds the command, with its flags and help, to the command line.
void add_trace(CLI::App& app, CommandLine& line);

}  // namespace outrider
