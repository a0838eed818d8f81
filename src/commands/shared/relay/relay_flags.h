// The flags of every command that asks a running relay, by which it finds that relay.
#pragma once

#include "commands/shared/flags/command_flags.h"
#include "commands/shared/relay/control_client.h"

namespace outrider {

/// The heading of these commands in `outrider --help`.
inline constexpr char kRunning[] = "Commands for a running relay";

void add_relay_flags(CLI::App& command, ConfigFlags& config, CommandFlags& flags);

}  // namespace outrider
