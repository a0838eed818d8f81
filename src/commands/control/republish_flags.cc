#include <CLI/CLI.hpp>

#include "commands/control/control_command.h"
#include "commands/control/control_flags.h"

namespace outrider {

void add_republish(CLI::App& app, CommandLine& line) {
  auto& control = line.add_own_flags<CommandFlags>();
  CLI::App* republish = add_control(app, line, control, "republish",
                                    "publish rows that are still in the outbox again", "republish");
  RepublishFlags& flags = control.republish;
  republish->add_option("--where", flags.where, "only rows that satisfy this SQL condition");
  republish->add_option("--id", flags.ids, "only these event ids");
  add_time_range(*republish, "only rows inserted", control.since, control.until);
  republish->add_option("--time-column", flags.time_column)
      ->description("column with the time of insertion (default: created_at, cleanup.time_column)");
  republish->add_option("--table", flags.table, "only rows of this outbox table");
  republish->add_flag("--missing", flags.missing, "only rows that the receipts show as missed");
  republish->add_flag("--dry-run", control.letters.dry_run, "only count the selected rows");
  add_timeout(*republish, control);
  line.add_example(*republish, "Count the rows of the last hour.",
                   "republish -c outrider.yaml --since 1h --dry-run");
  line.add_example(*republish, "Send the events of one aggregate again.",
                   "republish -c outrider.yaml --where \"aggregate_id = 'order-17'\"");
  republish->footer(
      "A row must match all filters. The events keep their ids, and can arrive after newer\n"
      "events with the same key. Each table's rows are sorted by delivery.order_by, or else by\n"
      "an identity or serial column, or else by their time. For missed rows, use outrider repair.\n"
      "Exit code 64: an id is not in the outbox. 65: a row could not be sent.\n");
}

}  // namespace outrider
