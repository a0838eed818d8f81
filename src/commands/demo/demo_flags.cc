#include <string>

#include <CLI/CLI.hpp>

#include "commands/demo/demo.h"
#include "commands/shared/database/admin_session.h"
#include "commands/shared/terminal/report_error.h"

namespace outrider {

void add_demo(CLI::App& app, CommandLine& line) {
  CLI::App* demo =
      app.add_subcommand("demo", "run a demonstration on a temporary database and Kafka");
  auto& flags = line.add_own_flags<DemoFlags>();
  demo->add_flag("--keep", flags.keep, "leave everything running at the end");
  demo->add_option("--bootstrap-servers", flags.kafka, "use this broker (HOST:PORT) instead");
  demo->add_option("--dsn", flags.dsn, "use this database instead, in a schema of its own");
  line.add_example(
      *demo, "Watch a relay go through crashes and outages. This needs only PostgreSQL's programs.",
      "demo");
  demo->callback([&line, &flags] {
    const Result<std::string> dsn = with_prompted_password(flags.dsn);
    if (dsn) flags.dsn = *dsn;
    line.code = dsn ? run_demo(flags) : report_error(dsn.error());
  });
}

}  // namespace outrider
