#include <string>

#include <CLI/CLI.hpp>

#include "commands/shared/terminal/report_error.h"
#include "commands/sql/sql_command.h"

namespace outrider {

void add_sql(CLI::App& app, CommandLine& line) {
  CLI::App* sql = app.add_subcommand("sql", "list the SQL helpers, or print one as a psql script");
  auto& name = line.add_own_flags<std::string>();
  sql->add_option("NAME", name, "the helper to print, such as emit or uninstall");
  line.add_example(*sql, "List the helpers.", "sql");
  line.add_example(*sql, "Print the script that installs outrider.emit().", "sql emit");
  sql->footer("outrider init installs them, with --with NAME or --only NAME.\n");
  sql->callback([&line, &name] { line.code = reported(sql_command(name)); });
}

}  // namespace outrider
