// The rows for `cleanup`.
#include "config/options.h"

namespace outrider {

void add_cleanup_options(std::vector<Option>& rows) {
  rows.push_back({PIPELINE_OPTION(cleanup.retention_ms),
                  "Published rows are removed from the outbox tables when they are this old. 0: "
                  "nothing is removed.",
                  {.min = 0, .max = 10 * 365 * 24 * kHourMs}});
  rows.push_back(
      {PIPELINE_OPTION(cleanup.method),
       "rows: they are deleted. drop_partitions, detach_partitions: whole partitions go, "
       "and new ones are made ahead; for a table like that of "
       "`sql/outbox_table_partitioned.sql`.",
       {.words = {"rows", "drop_partitions", "detach_partitions"}}});
  rows.push_back({PIPELINE_OPTION(cleanup.time_column),
                  "Column that tells how old a row is. A time without zone is taken as UTC. With "
                  "`source.mode: polling` it is `processed_at` instead, for rows.",
                  {}});
  rows.push_back({PIPELINE_OPTION(cleanup.rows_per_second),
                  "At most so many rows are deleted in a second, on average.",
                  {.min = 1, .max = 1'000'000}});
  rows.push_back({PIPELINE_OPTION(cleanup.days_ahead),
                  "How many days ahead partitions are made; not with `method: rows`.",
                  {.min = 1, .max = 366}});
}

}  // namespace outrider
