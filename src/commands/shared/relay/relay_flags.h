// The flags of every command that asks a running relay, by which it finds that relay.
#pragma once

#include "commands/shared/flags/command_flags.h"
#include "commands/shared/relay/control_client.h"

namespace outrider {

void add_relay_flags(CLI::App& command, ConfigFlags& config, CommandFlags& flags);

}  // namespace outrider
