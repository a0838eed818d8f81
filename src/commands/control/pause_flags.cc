#include <CLI/CLI.hpp>

#include "commands/control/control_command.h"
#include "commands/control/control_flags.h"

namespace outrider {

void add_pause(CLI::App& app, CommandLine& line) {
  auto& control = line.add_own_flags<CommandFlags>();
  CLI::App* pause =
      add_control(app, line, control, "pause",
                  "stop reading events; they wait in PostgreSQL, which retains WAL", "pause");
  pause->add_flag("--keep", control.keep,
                  "pause all relays of the pipeline, through restarts (default: this process)");
  add_timeout(*pause, control);
  line.add_example(*pause, "Pause every relay of the pipeline until outrider resume.",
                   "pause -c outrider.yaml --keep");
}

void add_resume(CLI::App& app, CommandLine& line) {
  auto& control = line.add_own_flags<CommandFlags>();
  CLI::App* resume = add_control(app, line, control, "resume", "continue after a pause", "resume");
  line.add_example(*resume, "Publish the events that have waited.", "resume -c outrider.yaml");
}

}  // namespace outrider
