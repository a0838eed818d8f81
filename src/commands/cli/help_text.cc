#include "commands/cli/help_text.h"

#include "base/text.h"
#include "config/docs.h"

namespace outrider {
namespace {

constexpr std::size_t kCommandHelpColumn = 19;
constexpr std::size_t kOptionHelpColumn = 30;

/// The help begins at `column`, on the next line if the name leaves no room.
std::string help_entry(const std::string& name, const std::string& help, std::size_t column) {
  const std::string head = "  " + name;
  const bool fits = head.size() + 2 <= column;
  return (fits ? padded(head, column) : head + "\n" + std::string(column, ' ')) +
         wrap_words(help, column, column, kHelpWidth) + "\n";
}

std::string help_section(const std::string& heading, const std::string& entries) {
  return entries.empty() ? "" : "\n" + heading + ":\n" + entries;
}

std::string usage_line(const CommandTree& command, const std::string& path) {
  std::string line = "Usage: " + path + " [OPTIONS]";
  for (const CommandOption& option : command.options) {
    if (option.argument.empty()) continue;
    const std::string name = option.argument + (option.takes_several ? "..." : "");
    line += option.is_required ? " " + name : " [" + name + "]";
  }
  return line + (command.commands.empty() ? "\n" : " COMMAND\n");
}

std::string command_sections(const CommandTree& parent) {
  std::string text;
  std::string heading;
  for (const CommandTree& command : parent.commands) {
    if (command.group != heading) text += "\n" + command.group + ":\n";
    heading = command.group;
    text += help_entry(command.name, command.help, kCommandHelpColumn);
  }
  return text;
}

std::string option_sections(const CommandTree& command) {
  std::string arguments;
  std::string flags;
  for (const CommandOption& option : command.options) {
    std::string help = option.help;
    if (option.takes_value && !option.standard.empty()) {
      help += " (default: " + option.standard + ")";
    }
    if (!option.argument.empty()) {
      arguments += help_entry(option.argument, help, kOptionHelpColumn);
    } else if (option.is_required) {
      help += " (required)";
    }
    if (option.names.empty()) continue;
    const std::string value =
        option.takes_value ? " " + option.value_name + (option.takes_several ? "..." : "") : "";
    flags += help_entry(join(option.names, ",") + value, help, kOptionHelpColumn);
  }
  return help_section("Arguments", arguments) + help_section("Options", flags);
}

}  // namespace

std::string examples_text(const CommandTree& command) {
  return join(command.examples, "", [](const CommandExample& example) {
    return "  # " + example.purpose + "\n  " + replace_all(example.command, "\n", "\n    ") + "\n";
  });
}

std::string help_text(const CommandTree& command, const std::string& path) {
  std::string text = command.help + "\n" + usage_line(command, path) + command_sections(command);
  if (path == command.name) {
    text += "\nFor a command's options and examples, run: " + path + " COMMAND --help\n";
  } else {
    // A command such as dead-letters shows the examples of the commands below it.
    const std::string inner = join(command.commands, "", examples_text);
    text += help_section("Examples", examples_text(command) + inner);
  }
  return text + option_sections(command) + (command.footer.empty() ? "" : "\n" + command.footer);
}

}  // namespace outrider
