#include <CLI/CLI.hpp>

#include "commands/shared/terminal/report_error.h"
#include "commands/teardown/teardown_command.h"

namespace outrider {

void add_teardown(CLI::App& app, CommandLine& line) {
  CLI::App* teardown = app.add_subcommand(
      "teardown", "drop the slot and the publication of a stopped relay, after confirmation");
  auto& flags = line.add_own_flags<TeardownFlags>();
  add_source_flags(*teardown, line.flags);
  teardown->get_option("--table")->needs("--debezium");
  teardown->add_option("--dsn", flags.dsn,
                       "an administrator's connection string (default: source.dsn)");
  teardown->add_option("--pipeline", flags.pipeline, "the pipeline, if the file has several");
  teardown->add_option("--slot", flags.slot, "slot name (default: source.slot)");
  teardown->add_option("--publication", flags.publication,
                       "publication name (default: source.publication)");
  teardown->add_flag("--tables", flags.tables,
                     "also drop the outbox tables, and the dead-letter table if it is empty");
  teardown->add_flag("--yes", flags.yes, "do not ask for confirmation");
  teardown->add_flag("--accept-loss", flags.accept_loss,
                     "give up the events that wait in the slot, or that it has skipped");
  line.add_example(*teardown, "Drop the slot and the publication, but keep the tables.",
                   "teardown -c outrider.yaml --dsn 'host=db.internal dbname=shop user=postgres'");
  teardown->footer(
      "Run this when you stop using Outrider: an unused slot retains WAL until the disk is full.\n"
      "It refuses while events are unsent, so drain the pipeline first:\n"
      "outrider run -c FILE --until-idle\n");
  teardown->callback([&line, &flags] {
    line.flags.connector.needs_kafka = false;
    flags.given = given_flags_of(line.flags);
    line.code = reported(teardown_command(request_of(line.flags), flags));
  });
}

}  // namespace outrider
