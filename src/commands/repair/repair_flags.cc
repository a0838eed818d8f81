#include <CLI/CLI.hpp>

#include "commands/repair/repair_command.h"
#include "commands/shared/terminal/report_error.h"

namespace outrider {

void add_repair(CLI::App& app, CommandLine& line) {
  CLI::App* repair =
      app.add_subcommand("repair", "send the rows that a lost slot or a gap has left unsent");
  auto& flags = line.add_own_flags<RepairFlags>();
  add_source_flags(*repair, line.flags);
  repair->add_option("--pipeline", flags.pipeline, "the pipeline, if the file has several");
  repair->add_option("--socket", flags.socket, "the relay's socket (default: control.socket)");
  repair->add_flag("--apply", flags.apply, "do it; otherwise only show the plan");
  repair->add_option("--allow", flags.allow, "your answer, if it asks: repeats, or late rows")
      ->check(CLI::IsMember({"repeats", "late"}));
  repair->add_flag("--resume", flags.resume, "end a kept pause, if no relay runs that could");
  as_duration(repair->add_option("--timeout", flags.timeout_seconds))
      ->description("exit with 69 after waiting this long without progress")
      ->capture_default_str()
      ->check(CLI::Range(1, 86'400));
  line.add_example(*repair, "Show which rows were missed, and how they would be sent.",
                   "repair -c outrider.yaml");
  line.add_example(*repair, "Send them.", "repair -c outrider.yaml --apply");
  repair->footer(
      "The relay may run or be stopped. The command gives no event up, and can be repeated.\n"
      "Exit code 0: nothing is left to do. 2: the plan needs --apply. 3: it names a decision\n"
      "that is yours. See docs/manual/missing-events.md.\n");
  repair->callback([&line, &flags] {
    const Result<ExitCode> code =
        repair_command(request_of(line.flags), given_flags_of(line.flags), flags);
    line.code = code ? static_cast<int>(*code) : static_cast<int>(report_error(code.error()));
  });
}

}  // namespace outrider
