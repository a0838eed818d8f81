#include <string>

#include <CLI/CLI.hpp>

#include "commands/shared/relay/relay_flags.h"
#include "commands/trace/tail_command.h"

namespace outrider {

void add_tail(CLI::App& app, CommandLine& line) {
  CLI::App* command =
      app.add_subcommand("tail", "show events as they are delivered or become dead letters");
  auto& control = line.add_own_flags<CommandFlags>();
  add_relay_flags(*command, line.flags, control);
  auto& flags = line.add_own_flags<trace::TailFlags>();
  for (const std::string name : {"id", "key", "type", "topic", "table", "state"}) {
    command->add_option("--" + name, flags.filters[name],
                        "only events with this " + name + " (may be repeated)");
  }
  command->get_option("--state")->check(
      CLI::IsMember({"delivered", "dead_letter", "waiting", "discarded"}));
  command->add_option("-n,--last", flags.last, "begin with this many earlier events")
      ->capture_default_str()
      ->check(CLI::Range(0, 1'000));
  command->add_flag("--no-follow", flags.no_follow, "exit after the earlier events");
  line.add_example(*command, "Show the last 20 events, and exit.",
                   "tail -c outrider.yaml --last 20 --no-follow");
  command->footer(
      "Keys and payloads are never shown. A reader that falls behind does not slow the relay: it\n"
      "misses events and is told how many. Write a table as SCHEMA.TABLE.\n");
  command->callback([&line, &control, &flags] {
    control.command = "tail";
    line.code = trace::run_tail(request_of(line.flags), control, flags);
  });
}

}  // namespace outrider
