// CommandTree: the commands and flags of the command line as plain data.
//
// Read from CLI11's own description, so that help, completion and man page cannot miss a flag.
// Pure.
#pragma once

#include <string>
#include <vector>

#include "commands/shared/flags/command_line.h"

namespace outrider {

struct CommandOption {
  std::vector<std::string> names;  ///< "-c", "--config"; empty if it is only positional.
  std::string argument;            ///< Its name as a positional argument, if it is one.
  bool takes_value = false;
  bool is_path = false;  ///< Its value names a file.
  std::string help;
  std::string standard;  ///< The default, as text.
  std::string value_name = "VALUE";  ///< What stands for its value: "PATH", "{wal,polling}".
  bool is_required = false;
  bool takes_several = false;
};

struct CommandTree {
  std::string name;
  std::string help;
  std::string footer;
  std::string group;
  std::vector<CommandOption> options;
  std::vector<CommandTree> commands;
  std::vector<CommandExample> examples = {};
};

CommandTree command_tree(const CLI::App& app, const CommandLine& line);

}  // namespace outrider
