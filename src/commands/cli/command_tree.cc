#include "commands/cli/command_tree.h"

#include <algorithm>
#include <array>

#include <CLI/CLI.hpp>

namespace outrider {
namespace {

/// CLI11 appends an option's checks to its type, as in "TEXT:{wal,polling}". Of those, only a list
/// of choices is worth showing.
std::string value_name_of(const CLI::Option& option) {
  const std::string type = option.get_type_name();
  const std::size_t choices = type.find('{');
  if (choices == std::string::npos) return type.substr(0, type.find(':'));
  return type.substr(choices, type.find('}') + 1 - choices);
}

CommandOption option_of(const CLI::Option& option) {
  CommandOption out;
  for (const std::string& name : option.get_snames()) out.names.push_back("-" + name);
  for (const std::string& name : option.get_lnames()) out.names.push_back("--" + name);
  if (option.get_positional()) out.argument = option.get_name(/*positional=*/true);
  out.takes_value = option.get_items_expected_max() > 0;
  constexpr std::array<const char*, 5> kPaths = {"--config", "--debezium", "--socket",
                                                 "--spill-dir", "--write-config"};
  out.is_path = std::any_of(kPaths.begin(), kPaths.end(), [&](const char* path) {
    return std::find(out.names.begin(), out.names.end(), path) != out.names.end();
  });
  out.help = option.get_description();
  out.standard = option.get_default_str();
  out.value_name = out.is_path ? "PATH" : value_name_of(option);
  out.is_required = option.get_required();
  out.takes_several = option.get_expected_max() > 1;
  return out;
}

}  // namespace

CommandTree command_tree(const CLI::App& app, const CommandLine& line) {
  CommandTree tree;
  tree.name = app.get_name();
  tree.help = app.get_description();
  tree.footer = app.get_footer();
  tree.group = app.get_group();
  tree.examples = line.examples_of(app);
  for (const CLI::Option* option : app.get_options({})) tree.options.push_back(option_of(*option));
  for (const CLI::App* command : app.get_subcommands([](const CLI::App*) { return true; })) {
    // An empty group is CLI11's mark of a hidden command.
    if (!command->get_group().empty()) tree.commands.push_back(command_tree(*command, line));
  }
  return tree;
}

}  // namespace outrider
