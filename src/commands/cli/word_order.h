// Lets flags stand before the command that they belong to, as in `dead-letters -c FILE list`.
//
// CLI11 gives a flag to the command before it, so the command's name is moved ahead. Pure.
#pragma once

#include <span>
#include <string>

#include "commands/cli/command_tree.h"

namespace outrider {

/// `words` are those after the name of `parent`.
void put_commands_first(const CommandTree& parent, std::span<std::string> words);

}  // namespace outrider
