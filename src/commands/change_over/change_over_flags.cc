#include <cstdlib>

#include <CLI/CLI.hpp>

#include "commands/change_over/change_over.h"
#include "commands/shared/terminal/report_error.h"

namespace outrider {

void add_change_over(CLI::App& app, CommandLine& line) {
  CLI::App* change = app.add_subcommand(
      "change-over", "switch from polling the outbox table to reading the WAL, or back");
  auto& flags = line.add_own_flags<ChangeOverFlags>();
  add_config_flags(*change, line.flags);
  change->add_option("--to", flags.to, "wal or polling")
      ->required()
      ->check(CLI::IsMember({"wal", "polling"}));
  change->add_option("--pipeline", flags.pipeline, "the pipeline, if the file has several");
  change->add_flag(
      "--gap-is-filled", flags.gap_is_filled,
      "with --to polling: mark rows as processed even if they are not known to be published");
  change
      ->add_flag("--poll-unknown", flags.poll_unknown,
                 "with --to polling: publish all such rows by polling, which may repeat events")
      ->excludes("--gap-is-filled");
  line.add_example(*change, "Hand over, once init has run with source.mode: polling in the file.",
                   "change-over -c outrider.yaml --to polling");
  change->footer(
      "Polling relays may keep running. Stop relays that read the WAL before --to polling.\n");
  change->callback([&line, &flags] {
    const auto code = change_over_command(request_of(line.flags), flags);
    line.code = code ? *code : report_error(code.error());
    std::_Exit(line.code);  // As run_command() does, and for its reason.
  });
}

}  // namespace outrider
