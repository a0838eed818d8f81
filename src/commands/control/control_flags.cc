#include "commands/control/control_flags.h"

#include <string>

#include <CLI/CLI.hpp>

#include "commands/control/control_command.h"
#include "commands/shared/relay/relay_flags.h"

namespace outrider {

CLI::App* add_control(CLI::App& parent, CommandLine& line, CommandFlags& flags, const char* name,
                      const char* help, const std::string& request) {
  CLI::App* added = parent.add_subcommand(name, help);
  add_relay_flags(*added, line.flags, flags);
  added->callback([&line, &flags, request] {
    flags.command = request;
    line.code = control_command(request_of(line.flags), given_flags_of(line.flags), flags);
  });
  return added;
}

void add_timeout(CLI::App& command, CommandFlags& flags) {
  as_duration(command.add_option("--timeout", flags.timeout_seconds))
      ->description("exit with 69 after waiting this long without progress (0: no limit)")
      ->capture_default_str()
      ->check(CLI::Range(0, 604'800));
}

}  // namespace outrider
