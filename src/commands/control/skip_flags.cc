#include <CLI/CLI.hpp>

#include "commands/control/control_command.h"
#include "commands/control/control_flags.h"

namespace outrider {

void add_skip(CLI::App& app, CommandLine& line) {
  auto& control = line.add_own_flags<CommandFlags>();
  CLI::App* skip =
      add_control(app, line, control, "skip", "make the event that is stuck a dead letter", "skip");
  skip->add_option("ID,--id", control.letters.ids, "only if the stuck event has this id")
      ->expected(1);
  add_timeout(*skip, control);
  line.add_example(*skip, "Set aside the event that outrider status shows as stuck.",
                   "skip -c outrider.yaml");
  skip->footer(
      "For every sink but Kafka. outrider status names the event. An attempt that is under way\n"
      "ends first. After a timeout or Ctrl-C the relay still skips the event.\n"
      "Exit code 78: no event is stuck, or another one, or the pipeline keeps no dead letters.\n");
}

}  // namespace outrider
