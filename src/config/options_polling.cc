// The rows for source.mode: polling.
#include "config/options.h"

namespace outrider {

void add_polling_options(std::vector<Option>& rows) {
  rows.push_back({PIPELINE_OPTION(source.polling.ordering),
                  "per_key: rows of one key are published in the order of insertion, across all "
                  "relays; while one is refused the later ones of its key wait. none: a row that "
                  "waits holds up nobody, and rows of one key may pass each other.",
                  {.words = {"per_key", "none"}}});
  rows.push_back({PIPELINE_OPTION(source.polling.on_success),
                  "What becomes of a row that Kafka has acknowledged. mark: `processed_at` is "
                  "set. delete: the row is removed.",
                  {.words = {"mark", "delete"}}});
  rows.push_back({PIPELINE_OPTION(source.polling.order_by),
                  "Column that tells the order of insertion: an identity or a sequence with "
                  "CACHE 1. With a time such as `created_at` rows go in the order in which their "
                  "transactions began, which need not be the order of their commits.",
                  {}});
  rows.push_back({PIPELINE_OPTION(source.polling.batch_rows_max),
                  "Rows that are selected, locked and published at once. More: higher throughput, "
                  "and more repeats after a crash.",
                  {.min = 1, .max = 10'000}});
  rows.push_back({PIPELINE_OPTION(source.polling.batch_bytes_max),
                  "The same in bytes as the table stores them. One larger row still passes, alone.",
                  {.min = 1'024, .max = kGiB}});
  rows.push_back({PIPELINE_OPTION(source.polling.interval_ms),
                  "How often an idle relay looks for rows when no notification wakes it "
                  "(`sql/outbox_notify.sql`).",
                  {.min = 10, .max = kHourMs}});
  rows.push_back({PIPELINE_OPTION(source.polling.hold_max_ms),
                  "Longest time that rows stay locked while Kafka does not acknowledge them. Then "
                  "they are given back, and tried again.",
                  {.min = 100, .max = kHourMs}});
}

}  // namespace outrider
