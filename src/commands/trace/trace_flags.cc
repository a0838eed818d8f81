#include <CLI/CLI.hpp>

#include "commands/shared/relay/relay_flags.h"
#include "commands/trace/trace_command.h"

namespace outrider {

void add_trace(CLI::App& app, CommandLine& line) {
  CLI::App* command = app.add_subcommand("trace", "show what became of one event");
  auto& control = line.add_own_flags<CommandFlags>();
  add_relay_flags(*command, line.flags, control);
  add_connector_tables(*command, line.flags.connector);
  command->get_option("--table")->needs("--debezium");
  auto& flags = line.add_own_flags<trace::TraceFlags>();
  command->add_option("ID,--id", flags.id, "the event's id");
  command->add_option("--topic", flags.topics)
      ->description("also search this Kafka topic, for a row that is gone (may be repeated)")
      ->allow_extra_args(false);
  command->add_option("--key", flags.key, "list the newest events of this key instead")
      ->excludes("--id", "--topic");
  as_duration(command->add_option("--timeout", flags.timeout_seconds))
      ->description("give up on Kafka, the dead letters or a key's rows after this long")
      ->capture_default_str()
      ->check(CLI::Range(1, 86'400));
  line.add_example(*command, "Find an event by its id.",
                   "trace 0198c5f2-7a3e-7c41-9b6d-2f4e8a1d5c07 -c outrider.yaml");
  line.add_example(*command, "List the newest events of one key.",
                   "trace --key order-17 -c outrider.yaml");
  command->footer(
      "The relay remembers recent events. For older ones, or without a relay, this reads the\n"
      "outbox tables, the dead letters and Kafka. Exit code 0: the event is delivered, in flight,\n"
      "waiting or a dead letter. 2: its state is unknown, and the answer says why.\n");
  command->callback([&line, &control, &flags] {
    control.command = "trace";
    line.code =
        trace::run_trace(request_of(line.flags), given_flags_of(line.flags), control, flags);
  });
}

}  // namespace outrider
