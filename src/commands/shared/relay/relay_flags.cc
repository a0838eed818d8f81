#include "commands/shared/relay/relay_flags.h"

#include <CLI/CLI.hpp>

namespace outrider {

void add_relay_flags(CLI::App& command, ConfigFlags& config, CommandFlags& flags) {
  add_config_flags(command, config);
  add_connector_flags(command, config);
  command.add_option("--socket", flags.socket,
                     "the relay's control socket (default: control.socket of the configuration)");
  command.add_option("--pipeline", flags.pipeline, "the pipeline, if the relay has several");
  command.add_flag("--json", flags.json, "print JSON lines instead of text");
}

}  // namespace outrider
