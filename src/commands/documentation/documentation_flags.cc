#include "commands/documentation/documentation_flags.h"

#include <cstdio>
#include <string>

#include <CLI/CLI.hpp>

#include "base/version.h"
#include "commands/cli/command_tree.h"
#include "commands/cli/completion_script.h"
#include "commands/cli/man_page.h"
#include "config/docs.h"
#include "formats/debezium/connector_import.h"
#include "service/metrics/metrics_docs.h"

namespace outrider {
namespace {

/// Adds a command that generates a page of our reference. The help does not list it.
void add_page(CLI::App& app, const std::string& name, const std::string& file,
              std::string (*page)()) {
  CLI::App* command = app.add_subcommand(name, "print docs/reference/" + file)->group("");
  command->callback([page] { std::fputs(page().c_str(), stdout); });
}

/// These describe the whole command line, as it is when they run.
void add_generated(CLI::App& app, CommandLine& line) {
  CLI::App* completion =
      app.add_subcommand("completion", "print the completion script of a shell: bash or zsh");
  completion->require_subcommand(1);
  CLI::App* bash = completion->add_subcommand("bash", "for bash");
  line.add_example(*bash, "Save a script for ~/.bashrc to source.",
                   "completion bash > outrider.bash");
  bash->callback(
      [&app, &line] { std::fputs(bash_completion(command_tree(app, line)).c_str(), stdout); });
  CLI::App* zsh = completion->add_subcommand("zsh", "for zsh");
  line.add_example(*zsh, "Save a file for a folder of $fpath.", "completion zsh > _outrider");
  zsh->callback(
      [&app, &line] { std::fputs(zsh_completion(command_tree(app, line)).c_str(), stdout); });
  CLI::App* man = app.add_subcommand("man", "print the man page outrider(1)");
  line.add_example(*man, "Save the page, to read with man -l outrider.1.", "man > outrider.1");
  man->callback(
      [&app, &line] { std::fputs(man_page(command_tree(app, line), kVersion).c_str(), stdout); });
}

}  // namespace

void add_documentation(CLI::App& app, CommandLine& line) {
  CLI::App* listing = app.add_subcommand("options", "list the configuration's options");
  const CLI::Option* all = listing->add_flag("--all")->description("also advanced ones");
  line.add_example(*listing, "Look up the options of the clean-up.", "options | grep -A 3 cleanup");
  listing->callback([all] { std::fputs(options_help(all->count() > 0).c_str(), stdout); });
  add_page(app, "config-docs", "configuration.md", configuration_markdown);
  add_page(app, "metrics-docs", "metrics.md", metrics_markdown);
  add_page(app, "debezium-docs", "debezium.md", debezium_markdown);
  add_generated(app, line);
}

}  // namespace outrider
