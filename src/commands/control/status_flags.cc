#include <CLI/CLI.hpp>

#include "commands/control/control_command.h"
#include "commands/control/control_flags.h"

namespace outrider {

void add_status(CLI::App& app, CommandLine& line) {
  auto& control = line.add_own_flags<CommandFlags>();
  CLI::App* status =
      add_control(app, line, control, "status", "show the state of each pipeline", "status");
  status->add_flag("--watch", control.watch, "refresh every second until interrupted");
  line.add_example(*status, "See whether events arrive, and if not, why.",
                   "status -c outrider.yaml");
}

}  // namespace outrider
