#include <CLI/CLI.hpp>

#include "commands/adopt/adopt_command.h"
#include "commands/shared/terminal/report_error.h"

namespace outrider {

void add_adopt(CLI::App& app, CommandLine& line) {
  CLI::App* adopt = app.add_subcommand(
      "adopt", "move a pipeline to the server that has replaced its own, as after pg_upgrade");
  auto& flags = line.add_own_flags<AdoptFlags>();
  add_source_flags(*adopt, line.flags);
  adopt->add_option("--pipeline", flags.pipeline, "the pipeline, if the file has several");
  adopt->add_option("--dsn", flags.dsn,
                    "an administrator's connection, to advance sequences (default: source.dsn)");
  adopt->add_option("--since", flags.since,
                    "if the receipts did not come along: send the rows from this time on");
  adopt->add_flag("--apply", flags.apply, "do it; otherwise only show what was found");
  adopt->add_flag("--force", flags.force,
                  "accept the warnings, and that a relay of the former server may still run");
  line.add_example(*adopt, "Show what was found on the new server, and change nothing.",
                   "adopt -c outrider.yaml");
  adopt->footer(
      "Point source.dsn at the new server first. Writers may go on. Never adopt a clone while\n"
      "its original is in use: both would publish to the same topics.\n");
  adopt->callback([&line, &flags] {
    line.code = reported(adopt_command(request_of(line.flags), given_flags_of(line.flags), flags));
  });
}

}  // namespace outrider
