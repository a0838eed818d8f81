#include <string>

#include <CLI/CLI.hpp>

#include "commands/cleanup/cleanup_command.h"
#include "commands/shared/terminal/report_error.h"

namespace outrider {

void add_cleanup(CLI::App& app, CommandLine& line) {
  CLI::App* cleanup = app.add_subcommand(
      "cleanup", "show which rows and partitions cleanup.retention_ms would remove");
  auto& pipeline = line.add_own_flags<std::string>();
  add_source_flags(*cleanup, line.flags);
  cleanup->add_option("--pipeline", pipeline, "the pipeline, if the file has several");
  cleanup->add_flag("--dry-run")
      ->description("only report; rows are removed by the running relay")
      ->required();
  line.add_example(*cleanup, "See what the retention in this file would remove.",
                   "cleanup -c outrider.yaml --dry-run");
  cleanup->callback([&line, &pipeline] {
    line.code = reported(cleanup_command(request_of(line.flags), pipeline));
  });
}

}  // namespace outrider
