#include <CLI/CLI.hpp>

#include "commands/control/control_command.h"
#include "commands/control/control_flags.h"

namespace outrider {

void add_restart(CLI::App& app, CommandLine& line) {
  auto& control = line.add_own_flags<CommandFlags>();
  CLI::App* restart =
      add_control(app, line, control, "restart",
                  "start failed pipelines again (on_pipeline_failure: isolate)", "restart");
  line.add_example(*restart, "Start the failed pipelines again, once you have removed the cause.",
                   "restart -c outrider.yaml");
  restart->footer(
      "Without --pipeline, restarts all failed pipelines. Their settings are read again.\n"
      "Exits with 0, or with the exit code of a pipeline that fails again within 15 s.\n");
}

}  // namespace outrider
