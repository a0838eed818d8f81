#include "cli/likely_mistake.h"

#include <algorithm>
#include <vector>

#include <CLI/CLI.hpp>

#include "config/suggest.h"
#include "outrider/base/text.h"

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
  for (const std::string& rest : app.remaining(true)) {
    CLI::App* command = app.get_subcommand(first);
    if (rest.empty() || rest.front() == '-') {
      continue;
    }
    // It may be a password, of a connection string that lost its quotes.
    if (rest.find_first_of("=@") != std::string::npos) {
      return "a word with \"=\" or \"@\" follows no flag of " + first +
             "; put a connection string in quotes, after its flag";
    }
    if (first == "dead-letters" && command->get_subcommands().size() == 1 &&
        command->get_subcommands().front()->get_option_no_throw("--number") != nullptr) {
      const char* flag = std::all_of(rest.begin(), rest.end(), is_digit) ? "--number" : "--id";
      return "\"" + rest + "\" is no flag; did you mean: outrider dead-letters " +
             command->get_subcommands().front()->get_name() + " " + flag + " " + rest;
    }
    if (command->get_option_no_throw("--config")) {
      return "\"" + rest + "\" is no flag of " + first + "; for a configuration write: outrider " +
             first + " -c " + rest;
    }
  }
  return std::nullopt;
}

}  // namespace outrider
