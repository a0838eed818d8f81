#include "commands/cli/likely_mistake.h"

#include <algorithm>
#include <vector>

#include <CLI/CLI.hpp>

#include "base/text.h"
#include "config/suggest.h"

namespace outrider {
namespace {

/// The word is no command of this one; says so, with what was probably meant.
std::optional<std::string> unknown_word(CLI::App& app, const std::string& word,
                                        const std::string& help) {
  std::vector<std::string> names;
  for (const CLI::App* command : app.get_subcommands({})) {
    names.push_back(command->get_name());
  }
  if (names.empty() || std::find(names.begin(), names.end(), word) != names.end()) {
    return std::nullopt;
  }
  const std::string near = nearest(word, names);
  return "unknown command \"" + word + "\"; " +
         (near.empty() ? "see " + help + " --help" : "did you mean \"" + near + "\"?");
}

std::string unknown_flag(const CLI::App& command, const std::string& path,
                         const std::string& word) {
  // What follows the name may be a password.
  const std::string flag = word.substr(0, word.starts_with("--") ? word.find('=') : 2);
  std::vector<std::string> names;
  for (const CLI::Option* option : command.get_options({})) {
    for (const std::string& name : option->get_lnames()) names.push_back("--" + name);
  }
  const std::string near = nearest(flag, names);
  return path + " has no flag " + flag + "; " +
         (near.empty() ? "see outrider " + path + " --help" : "did you mean " + near + "?");
}

}  // namespace

std::optional<std::string> likely_mistake(CLI::App& app, int argc, char** argv) {
  const std::string first = argc > 1 ? argv[1] : "";
  if (first.empty() || first.front() == '-') {
    return std::nullopt;
  }
  if (auto unknown = unknown_word(app, first, "outrider")) {
    return unknown;
  }
  const std::string second = argc > 2 ? argv[2] : "";
  if (!second.empty() && second.front() != '-') {
    if (auto unknown = unknown_word(*app.get_subcommand(first), second, "outrider " + first)) {
      return unknown;
    }
  }
  CLI::App* command = app.get_subcommand(first);
  std::string path = first;
  if (command->get_subcommands().size() == 1) {
    command = command->get_subcommands().front();
    path += " " + command->get_name();
  }
  for (const std::string& rest : app.remaining(true)) {
    if (rest.empty() || rest == "--") {
      continue;
    }
    if (rest.front() == '-') {
      return unknown_flag(*command, path, rest);
    }
    // It may be a password, of a connection string that lost its quotes.
    if (rest.find_first_of("=@") != std::string::npos) {
      return "a word with \"=\" or \"@\" follows no flag of " + first +
             "; put a connection string in quotes, after its flag";
    }
    const std::string unexpected = "unexpected argument \"" + rest + "\"; ";
    const bool is_connector = rest.ends_with(".json") || rest.ends_with(".properties");
    const char* flag = is_connector ? "--debezium" : "-c";
    if (rest.find_first_of("./") == std::string::npos) flag = "--id";
    if (const CLI::Option* option = command->get_option_no_throw(flag); option && option->empty()) {
      return unexpected + "did you mean: outrider " + path + " " + flag + " " + shell_word(rest);
    }
    return unexpected + "see outrider " + path + " --help";
  }
  return std::nullopt;
}

}  // namespace outrider
