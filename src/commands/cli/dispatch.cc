#include "commands/cli/dispatch.h"

#include <algorithm>
#include <cstdio>
#include <string>
#include <utility>
#include <vector>

#include <CLI/CLI.hpp>

#include "base/aws/credentials.h"
#include "base/version.h"
#include "commands/cli/arguments.h"
#include "commands/cli/command_tree.h"
#include "commands/cli/help_text.h"
#include "commands/cli/library_versions.h"
#include "commands/cli/likely_mistake.h"
#include "commands/cli/word_order.h"
#include "service/pipeline/pipeline_sink.h"

namespace outrider {
namespace {

// The libraries go to standard error, since scripts take all of standard output as the version.
int print_version(const char* version) {
  std::printf("%s\n", version);
  std::fflush(stdout);
  const std::string aws(aws_library_version());
  std::fprintf(stderr, "%saws-c-auth %s\n", library_versions().c_str(),
               aws.empty() ? "not built in (no IAM logins)" : aws.c_str());
  for (const SinkKind sink : kSinkKinds) {
    const std::string library = driver_of(sink).library_version();
    if (!library.empty()) std::fprintf(stderr, "%s\n", library.c_str());
  }
  return kExitOk;
}

void add_command_group(CLI::App& app, CommandLine& line, const CommandGroup& group) {
  const std::size_t first = app.get_subcommands({}).size();
  for (const AddCommand add_command : group.commands) add_command(app, line);
  const std::vector<CLI::App*> commands = app.get_subcommands({});
  for (std::size_t i = first; i < commands.size(); ++i) {
    if (!commands[i]->get_group().empty()) commands[i]->group(group.heading);
  }
}

}  // namespace

int dispatch(int argc, char** argv, const std::vector<CommandGroup>& groups) {
  CLI::App app{"outrider: relays committed outbox rows from PostgreSQL to a broker or a webhook",
               "outrider"};
  app.set_version_flag("--version", std::string("outrider ") + kVersion);
  app.require_subcommand(1);
  app.footer(exit_codes_text);
  CommandLine line;
  // Commands inherit the heading and the formatter, so both are set before any is added.
  app.group("Commands");
  app.formatter_fn([&line](const CLI::App* command, const std::string& path, CLI::AppFormatMode) {
    return help_text(command_tree(*command, line), path);
  });
  for (const CommandGroup& group : groups) add_command_group(app, line, group);
  refuse_empty_values(app);
  std::vector<std::string> words = take_arguments(argc, argv);
  put_commands_first(command_tree(app, line), words);
  std::reverse(words.begin(), words.end());  // As CLI11 wants them.
  try {
    app.parse(std::move(words));
  } catch (const CLI::CallForVersion& version) {
    return print_version(version.what());
  } catch (const CLI::ParseError& error) {
    if (error.get_exit_code() != 0) {
      if (auto mistake = likely_mistake(app, argc, argv)) {
        std::fprintf(stderr, "outrider: %s\n", mistake->c_str());
        return kExitUsage;
      }
    }
    return app.exit(error) == 0 ? kExitOk : kExitUsage;
  }
  return line.code;
}

}  // namespace outrider
