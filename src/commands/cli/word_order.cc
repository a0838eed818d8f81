#include "commands/cli/word_order.h"

#include <algorithm>

namespace outrider {
namespace {

/// Looks in the command itself first, and then in those below it.
const CommandOption* find_flag_within(const CommandTree& command, const std::string& name) {
  for (const CommandOption& option : command.options) {
    if (std::ranges::count(option.names, name) > 0) return &option;
  }
  for (const CommandTree& inner : command.commands) {
    if (const CommandOption* option = find_flag_within(inner, name)) return option;
  }
  return nullptr;
}

}  // namespace

void put_commands_first(const CommandTree& parent, std::span<std::string> words) {
  for (auto word = words.begin(); word != words.end(); ++word) {
    const auto command = std::ranges::find(parent.commands, *word, &CommandTree::name);
    if (command != parent.commands.end()) {
      std::rotate(words.begin(), word, word + 1);
      put_commands_first(*command, words.subspan(1));
      return;
    }
    if (!word->starts_with('-') || *word == "--" || *word == "--version") return;
    // A flag's value may have the name of a command.
    const CommandOption* flag = find_flag_within(parent, *word);
    if (flag != nullptr && flag->takes_value && word + 1 != words.end()) ++word;
  }
}

}  // namespace outrider
