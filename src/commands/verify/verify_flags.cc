#include <CLI/CLI.hpp>

#include "commands/verify/command.h"

namespace outrider {

void add_verify(CLI::App& app, CommandLine& line) {
  CLI::App* check = app.add_subcommand(
      "verify", "compare the outbox rows with Kafka or the receipts; republish what is missing");
  auto& flags = line.add_own_flags<verify::Options>();
  add_source_flags(*check, line.flags);
  check->add_option("--pipeline", flags.pipeline, "only this pipeline (default: all)");
  add_time_range(*check, "only rows inserted", flags.since, flags.until);
  check->add_option("--time-column", flags.time_column,
                    "column with the time of insertion (default: cleanup.time_column)");
  check->add_flag("--receipts", flags.receipts,
                  "compare with the receipts and do not read Kafka, as for every other sink");
  check->add_flag("--json", flags.json, "print JSON lines instead of text");
  check->add_flag("--quiet", flags.quiet, "do not show progress");
  as_duration(check->add_option("--wait", flags.wait_seconds))
      ->description("how long to wait for the relay to catch up, and for open Kafka transactions")
      ->capture_default_str()
      ->check(CLI::Range(0, 86'400));
  as_duration(check->add_option("--timeout", flags.timeout_seconds))
      ->description("give up after this long without progress from Kafka")
      ->capture_default_str()
      ->check(CLI::Range(1, 86'400));
  check->add_option("--spill-dir", flags.spill_directory)
      ->description("directory for temporary files (default: TMPDIR, or /var/tmp)")
      ->check(CLI::ExistingDirectory);
  check->add_flag("--republish-missing", flags.republish_missing,
                  "send the missing events again; this breaks key order");
  check->add_flag("--include-undecidable", flags.include_undecidable)
      ->description("also send events that Kafka may have had and deleted (undecidable)");
  check->add_flag("--allow-compacted", flags.allow_compacted)
      ->description("also send to compacted topics, where an old event replaces a newer value");
  line.add_example(*check, "Check that every row of the last hour was delivered.",
                   "verify -c outrider.yaml --since 1h");
  check->footer(
      "Runs beside a live relay or without one. Exit code 0: every row is delivered or discarded.\n"
      "1: some are missing, differ, or are duplicates under exactly once. 2: none of that, but\n"
      "some are not yet relayed, dead-lettered or undecidable. See docs/guides/verifying.md.\n");
  check->callback(
      [&line, &flags] { line.code = verify::run_verify(request_of(line.flags), flags); });
}

}  // namespace outrider
