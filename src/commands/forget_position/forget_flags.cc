#include <CLI/CLI.hpp>

#include "commands/forget_position/forget_command.h"
#include "commands/shared/terminal/report_error.h"

namespace outrider {

void add_forget(CLI::App& app, CommandLine& line) {
  CLI::App* forget = app.add_subcommand(
      "forget-position", "delete the stored checkpoint, to start afresh (see also adopt)");
  auto& flags = line.add_own_flags<ForgetFlags>();
  add_source_flags(*forget, line.flags);
  forget->add_option("--pipeline", flags.pipeline, "the pipeline, if the file has several");
  forget->add_option("--database", flags.database, "database name (default: from source.dsn)");
  forget->add_flag("--force", flags.force,
                   "delete it even if a relay of another server may still use it");
  forget->add_flag("--accept-loss", flags.accept_loss,
                   "give up open gaps, and any other events that may be unsent");
  line.add_example(*forget, "Delete the checkpoint of a stopped relay.",
                   "forget-position -c outrider.yaml");
  forget->footer(
      "Stop the relay first. Its next start accepts the slot's position unchecked. Events that\n"
      "may be unsent stay in an open gap; where no gap can keep them, the command refuses.\n");
  forget->callback([&line, &flags] {
    flags.given = given_flags_of(line.flags);
    line.code = reported(forget_command(request_of(line.flags), flags));
  });
}

}  // namespace outrider
