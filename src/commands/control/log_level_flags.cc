#include <CLI/CLI.hpp>

#include "commands/control/control_command.h"
#include "commands/control/control_flags.h"

namespace outrider {

void add_log_level(CLI::App& app, CommandLine& line) {
  auto& control = line.add_own_flags<CommandFlags>();
  CLI::App* level = add_control(app, line, control, "log-level",
                                "change the log level until the next reload or start", "log-level");
  level->add_option("LEVEL", control.level, "debug, info, warn or error")->required()->expected(1);
  line.add_example(*level, "Log in more detail.", "log-level debug -c outrider.yaml");
}

}  // namespace outrider
