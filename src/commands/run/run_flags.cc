#include <cstdint>

#include <CLI/CLI.hpp>

#include "commands/run/run_command.h"

namespace outrider {

void add_run(CLI::App& app, CommandLine& line) {
  CLI::App* run = app.add_subcommand("run", "relay events until stopped; SIGTERM stops it cleanly");
  auto& flags = line.add_own_flags<RunFlags>();
  add_source_flags(*run, line.flags);
  run->add_flag("--dry-run", flags.request.dry_run,
                "print records as JSON lines until interrupted; reads a temporary copy of the "
                "slot, and does not touch the broker");
  run->add_option("--until-lsn", flags.until.lsn,
                  "publish what was committed before this WAL position, then stop");
  run->add_option(
      "--until-time", flags.until.time,
      "publish what was committed before this time, such as 2026-02-03T04:05:06Z, then stop");
  as_duration(run->add_option("--until-idle", flags.until.idle_seconds))
      ->description(
          "stop when everything is published and no event has come for this long; the duration "
          "may be left out")
      ->expected(0, 1)
      ->default_str("10")
      ->check(CLI::Range(std::int64_t{1}, std::int64_t{86'400}));
  line.add_example(*run, "Relay events until Ctrl-C or SIGTERM.", "run -c outrider.yaml");
  run->footer([] {
    return exit_codes_text() + "\nTo list the options of the file and of --set: outrider options\n";
  });
  run->callback(
      [&line, &flags] { line.code = run_command(line.flags, flags.request, flags.until); });
}

}  // namespace outrider
