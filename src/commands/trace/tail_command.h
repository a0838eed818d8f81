// `outrider tail` prints events as the broker acknowledges them or as they become dead letters.
//
// It polls the relay's in-memory event history with a cursor, and holds no connection while it
// prints. A slow reader therefore never slows the relay; the reader misses events and is told how
// many. The command runs until interrupted, and keeps retrying if the relay stops after having
// answered once.
#pragma once

#include <cstdint>

#include "commands/shared/flags/command_line.h"
#include "commands/shared/relay/control_client.h"

namespace outrider::trace {

struct TailFlags {
  /// Maps an event field to the values that a printed event may have. An empty list matches any
  /// value.
  ControlArguments filters;
  std::int64_t last = 10;
  bool no_follow = false;
};

/// Runs `outrider tail` and returns its exit code.
int run_tail(const LoadRequest& request, const CommandFlags& control, const TailFlags& flags);

}  // namespace outrider::trace

namespace outrider {

/// Adds the command, with its flags and help, to the command line.
void add_tail(CLI::App& app, CommandLine& line);

}  // namespace outrider
