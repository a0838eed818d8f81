#include <chrono>
#include <cstdint>
#include <optional>

#include <CLI/CLI.hpp>

#include "commands/shared/terminal/report_error.h"
#include "commands/take_over/take_over_command.h"

namespace outrider {

void add_take_over(CLI::App& app, CommandLine& line) {
  CLI::App* take = app.add_subcommand(
      "take-over", "take over a Debezium connector's slot without losing events");
  auto& flags = line.add_own_flags<TakeOverFlags>();
  add_source_flags(*take, line.flags);
  take->add_option("--pipeline", flags.pipeline, "the pipeline, if the file has several");
  take->add_flag("--apply", flags.apply,
                 "carry out the steps; you are told when to stop the connector");
  take->add_flag("--prepare", flags.prepare,
                 "carry out only the steps before stopping the connector")
      ->excludes("--apply");
  take->add_option(
      "--dsn", flags.dsn,
      "connection string of a role that may create the publication (default: source.dsn)");
  take->add_option("--new-slot", flags.new_slot,
                   "copy the slot to this name, and keep the old one");
  take->add_option("--ignore-check", flags.ignored_checks,
                   "continue even if the doctor check with this number fails (may be repeated)");
  as_duration(take->add_option("--lock-timeout", flags.lock_timeout_ms),
              std::chrono::milliseconds(1))
      ->description("how long locking the outbox may block its writers (a bare number is in ms)")
      ->capture_default_str()
      ->check(CLI::Range(std::int64_t{1}, std::int64_t{30'000}));
  as_duration(take->add_option("--settle", flags.settle_seconds))
      ->description("how long the slot must be unused for the connector to count as stopped")
      ->capture_default_str()
      ->check(CLI::Range(std::int64_t{0}, std::int64_t{86'400}));
  as_duration(take->add_option("--timeout", flags.timeout_seconds))
      ->description("exit with 69 after waiting this long (0: no limit)")
      ->capture_default_str()
      ->check(CLI::Range(std::int64_t{0}, std::int64_t{604'800}));
  line.add_example(*take, "Show the steps, and change nothing.",
                   "take-over --debezium connector.json --bootstrap-servers kafka.internal:9092");
  take->footer(
      "Begin while the connector runs. Without --apply or --prepare nothing is changed. If it is\n"
      "interrupted, run it again. See docs/guides/migrating.md.\n");
  take->callback([&line, &flags] {
    LoadRequest request = request_of(line.flags);  // Makes the source.
    std::optional<ConnectorSource>& source = line.flags.source;
    if (source) source->do_without_dead_letter_table(request);
    line.code = reported(take_over_command(request, source ? &*source : nullptr, flags));
  });
}

}  // namespace outrider
