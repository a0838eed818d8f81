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

constexpr char kDocumentation[] = "Documentation";

void add_page(CLI::App& app, const char* name, const char* help, std::string (*page)()) {
  CLI::App* command = app.add_subcommand(name, help);
  command->group(kDocumentation);
  command->callback([page] { std::fputs(page().c_str(), stdout); });
}

/// These describe the whole command line, as it is when they run.
void add_generated(CLI::App& app) {
  CLI::App* completion =
      app.add_subcommand("completion", "print the completion script of a shell: bash or zsh");
  completion->group(kDocumentation);
  completion->require_subcommand(1);
  completion->add_subcommand("bash", "for bash")->callback([&app] {
    std::fputs(bash_completion(command_tree(app)).c_str(), stdout);
  });
  completion->add_subcommand("zsh", "for zsh")->callback([&app] {
    std::fputs(zsh_completion(command_tree(app)).c_str(), stdout);
  });
  CLI::App* man = app.add_subcommand("man", "print the man page outrider(1)");
  man->group(kDocumentation);
  man->callback([&app] { std::fputs(man_page(command_tree(app), kVersion).c_str(), stdout); });
}

}  // namespace

void add_documentation(CLI::App& app, CommandLine& /*line*/) {
  CLI::App* listing = app.add_subcommand("options", "list the configuration's options");
  const CLI::Option* all =
      listing->group(kDocumentation)->add_flag("--all")->description("also advanced ones");
  listing->callback([all] { std::fputs(options_help(all->count() > 0).c_str(), stdout); });
  add_page(app, "config-docs", "print docs/reference/configuration.md", configuration_markdown);
  add_page(app, "metrics-docs", "print docs/reference/metrics.md", metrics_markdown);
  add_page(app, "debezium-docs", "print docs/reference/debezium.md", debezium_markdown);
  add_generated(app);
}

}  // namespace outrider
