#include <CLI/CLI.hpp>

#include "commands/control/control_command.h"
#include "commands/control/control_flags.h"

namespace outrider {

void add_gaps(CLI::App& app, CommandLine& line) {
  auto& control = line.add_own_flags<CommandFlags>();
  CLI::App* group =
      app.add_subcommand("gaps", "list or accept the spans in which events are or may be missing");
  group->require_subcommand(1);
  CLI::App* list = add_control(*group, line, control, "list",
                               "list the open gaps, each with its remedy", "gaps.list");
  line.add_example(*list, "See which events may be missing.", "gaps list -c outrider.yaml");
  CLI::App* accept = add_control(*group, line, control, "accept",
                                 "close gaps without sending anything", "gaps.accept");
  LetterFlags& flags = control.letters;
  accept->add_option("NUMBER,--number", flags.numbers, "gap numbers, as list shows them");
  accept->add_flag("--all", flags.all, "all open gaps of the pipeline");
  add_timeout(*accept, control);
  line.add_example(*accept, "Give up the events that gap 1 still lacks.",
                   "gaps accept 1 -c outrider.yaml");
  accept->footer(
      "Rows that are known to be missing get receipts, so the clean-up may then delete them\n"
      "unsent. To send them instead, run outrider repair --apply.\n");
}

}  // namespace outrider
