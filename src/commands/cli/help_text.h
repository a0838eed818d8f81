// The text of --help, made from the command line's own description.
//
// CLI11's formatter is not used, because its layout differs between versions, has no place for
// examples, and shows the parser's internals. Pure.
#pragma once

#include <string>

#include "commands/cli/command_tree.h"

namespace outrider {

/// `path` is the command as it is typed, such as "outrider dead-letters retry".
std::string help_text(const CommandTree& command, const std::string& path);

/// Each example as a comment and a command line, indented.
std::string examples_text(const CommandTree& command);

}  // namespace outrider
