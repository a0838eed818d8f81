// The commands that only send a request to a running relay: `outrider status`, `pause`, `resume`,
// `restart`, `reload`, `log-level`, `republish`, `skip`, `dead-letters` and `gaps`.
//
// Each checks its flags, sends one request, and shows what comes back until the last line. They
// block. Errors are printed with their hint, and the exit code follows base/exit_code.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "commands/shared/flags/command_line.h"
#include "commands/shared/relay/control_client.h"
#include "service/pipeline/advised_commands.h"

namespace outrider {

/// Run the command; the exit code.
int control_command(const LoadRequest& request, GivenFlags given, const CommandFlags& flags);

/// What goes over the wire. Errors: a duration or a reason that is none.
Result<ControlArguments> control_arguments(const CommandFlags& flags);

/// "10m" in seconds; nothing if it is no duration or zero.
std::optional<std::int64_t> parse_age(std::string_view text);

/// The words --reason takes, with commas.
std::string letter_reasons();

/// Each adds its command, with the flags and the help, to the command line.
void add_status(CLI::App& app, CommandLine& line);
void add_pause(CLI::App& app, CommandLine& line);
void add_resume(CLI::App& app, CommandLine& line);
void add_restart(CLI::App& app, CommandLine& line);
void add_reload(CLI::App& app, CommandLine& line);
void add_log_level(CLI::App& app, CommandLine& line);
void add_republish(CLI::App& app, CommandLine& line);
void add_skip(CLI::App& app, CommandLine& line);
void add_dead_letters(CLI::App& app, CommandLine& line);
void add_gaps(CLI::App& app, CommandLine& line);

}  // namespace outrider
