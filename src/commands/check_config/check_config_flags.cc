#include <CLI/CLI.hpp>

#include "commands/check_config/check_config.h"

namespace outrider {
namespace {

struct CheckConfigFlags {
  bool print = false;
  bool connect = false;
};

}  // namespace

void add_check_config(CLI::App& app, CommandLine& line) {
  CLI::App* check = app.add_subcommand(
      "check-config",
      "check the configuration; connects to the database only with --connect or --debezium");
  auto& flags = line.add_own_flags<CheckConfigFlags>();
  add_source_flags(*check, line.flags);
  check->add_flag("--print", flags.print, "show the effective values and where each came from");
  check->add_flag("--connect", flags.connect,
                  "also check the database, logging in with source.dsn");
  line.add_example(*check, "List the mistakes in a file.", "check-config -c outrider.yaml");
  line.add_example(*check, "Show the value of every option, including the defaults.",
                   "check-config -c outrider.yaml --print");
  check->footer(
      "A secret whose variable or file is missing is only a warning here, so that you can check\n"
      "on another machine. It is an error for outrider run.\n");
  check->callback([&line, &flags] {
    LoadRequest request = request_of(line.flags);  // Makes the source.
    if (line.flags.source && !flags.print) line.flags.source->do_without_dead_letter_table(request);
    line.code =
        check_config_command(request, flags.print, flags.connect || line.flags.source.has_value());
    if (line.flags.source && !flags.print) {
      line.flags.source->print_keys();
    }
  });
}

}  // namespace outrider
