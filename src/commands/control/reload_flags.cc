#include <CLI/CLI.hpp>

#include "commands/control/control_command.h"
#include "commands/control/control_flags.h"

namespace outrider {

void add_reload(CLI::App& app, CommandLine& line) {
  auto& control = line.add_own_flags<CommandFlags>();
  CLI::App* reload =
      add_control(app, line, control, "reload",
                  "apply a changed configuration: add, restart and remove pipelines", "reload");
  reload->remove_option(reload->get_option("--pipeline"));
  reload->add_option("--restart", control.restart,
                     "also restart this pipeline if it has not changed (may be repeated)");
  line.add_example(*reload, "Apply your changes to the file.", "reload -c outrider.yaml");
  reload->footer(
      "The relay reads its own file, with its own --set flags and environment; -c and --set here\n"
      "only find its socket. Pipelines that have not changed keep running.\n"
      "Exit code 0: all is applied. 2: a pipeline is not ready after 15 s, or a setting needs a\n"
      "restart of the process. 75: a pipeline stopped before everything was confirmed. 78: the\n"
      "file was refused and nothing has changed. A pipeline that fails to start gives its own\n"
      "code (65, 69 or 78), and the others keep running.\n");
}

}  // namespace outrider
