#include "postgres/cleanup/cleanup_obstacles.h"

#include <fmt/format.h>

#include "base/text.h"
#include "postgres/client/sql_text.h"

namespace outrider {

std::string kept_rows_remedy(const CleanupTable& table, bool verifiable) {
  std::string remedy;
  for (const TableReader& reader : table.readers) {
    if (reader.has_other_file) {
      remedy += fmt::format(
          "{} {}, or if it is retired, run \"outrider teardown\" with its file; ", reader.name,
          reader.marks ? "may not have sent them: start it"
                       : "marks rows in a column of its own: let it clean up instead");
    }
    if (reader.receipts || reader.slot.empty()) continue;
    remedy += fmt::format(
        "{} keeps no receipts for this table, so run \"outrider init --apply\" for it; ",
        reader.name);
  }
  return fmt::format(
      "{}a row goes once each reader that selects it has sent it ({}): see that each runs, and "
      "send missed rows with \"outrider repair --apply\". Rows from before a reader's receipts "
      "stay "
      "(docs/reference/receipts.md). Only when you have checked that every reader has sent them{}, "
      "remove them with: {}",
      remedy, join(table.readers, ", ", [](const TableReader& each) { return each.name; }),
      verifiable ? ", as with \"outrider verify\"" : "", table.removal_by_hand);
}

CleanupObstacle open_transaction_obstacle(const std::string& consequence) {
  return {CleanupObstacle::Reason::open_transaction,
          fmt::format("a transaction that writes is still open, so {}", consequence),
          "wait for it or end it; it has the oldest backend_xid in pg_stat_activity, or is in "
          "pg_prepared_xacts"};
}

CleanupObstacle relay_behind_obstacle(Lsn mark) {
  return {CleanupObstacle::Reason::relay_behind,
          fmt::format("no row is removed until the relay has published all before {}",
                      mark.to_string()),
          "the clean-up goes on by itself when the relay has caught up"};
}

CleanupObstacle unselected_obstacle(const CleanupTable& table, std::int64_t rows) {
  return {CleanupObstacle::Reason::unselected,
          fmt::format("at least {} rows of {} stay, because no known filter selects their type",
                      rows, quote_table_name(table.name)),
          "if a filter is mistyped, correct it and send them with \"outrider republish\"; if they "
          "may go, list their types in cleanup.other_types",
          rows};
}

std::vector<CleanupObstacle> table_obstacles(const CleanupTable& table, const TableLeftovers& left,
                                             bool verifiable) {
  using Reason = CleanupObstacle::Reason;
  const std::string name = quote_table_name(table.name);
  const std::string column = quote_identifier(table.time.name);
  std::vector<CleanupObstacle> found;
  if (left.locked) {
    found.push_back({Reason::lock, fmt::format("old rows of {} stay while they are locked", name),
                     "wait for the session that holds the lock (pg_locks), or end it"});
  }
  if (left.swallowed) {
    found.push_back(
        {Reason::trigger,
         fmt::format("old rows of {} stay, because a trigger cancels their DELETE", name),
         "let the trigger return OLD for the relay's role, or drop it"});
  }
  if (left.behind_mark) {
    found.push_back(open_transaction_obstacle(
        fmt::format("the rows of {} that were written since it began stay", name)));
  }
  const bool is_only_polled = table.readers.size() == 1 && table.readers.front().slot.empty();
  if (is_only_polled && !left.partition.empty()) {
    found.push_back({Reason::not_known_published,
                     fmt::format("partition {} of {} stays, because some of its rows are not "
                                 "published yet",
                                 left.partition, name),
                     "do not delete them; if \"outrider dead-letters list\" shows them, retry or "
                     "discard them"});
  } else if (left.unknown > 0 || !left.partition.empty()) {
    const char* why = "have no receipt or polling's mark";
    std::string message =
        left.partition.empty()
            ? fmt::format("at least {} rows of {} stay, because they {}", left.unknown, name, why)
            : fmt::format("partition {} of {} stays, because some of its rows {}", left.partition,
                          name, why);
    found.push_back({Reason::not_known_published, std::move(message),
                     kept_rows_remedy(table, verifiable), left.unknown});
  }
  if (left.unselected > 0) found.push_back(unselected_obstacle(table, left.unselected));
  if (left.undated > 0) {
    found.push_back(
        {Reason::no_time,
         fmt::format("{} rows of {} stay, because their time is NULL or infinity", left.undated,
                     name),
         fmt::format("give new rows a time in {}; for these, run \"outrider repair --apply\" for "
                     "each pipeline, then delete them yourself",
                     column),
         left.undated});
  }
  if (left.ahead) {
    found.push_back(
        {Reason::future_time,
         fmt::format("rows of {} are dated in the future{}, and stay until they are old", name,
                     table.time.lacks_zone() ? " (a time without a zone is read as UTC)" : ""),
         fmt::format("write the time of the insert into {}", column)});
  }
  return found;
}

}  // namespace outrider
