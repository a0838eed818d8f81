#include "postgres/cleanup/cleanup_obstacles.h"

#include <fmt/format.h>

#include "base/text.h"

namespace outrider {

std::string kept_rows_remedy(const CleanupTable& table, bool verifiable) {
  if (!table.needs_inference) {
    return fmt::format(
        "do not delete them; they go once each pipeline that selects them has sent them (slots: "
        "{}): see that each runs, and run \"outrider repair --apply\" for each, or \"outrider "
        "republish --where\" for rows from before its receipts or its filter "
        "(docs/reference/receipts.md)",
        join(table.readers, ", ", [](const ReceiptReader& each) { return each.receipts.slot; }));
  }
  const std::string send =
      verifiable ? "run \"outrider verify --republish-missing\", which sends those that Kafka lacks"
                 : fmt::format(
                       "if the consumers lack them, send them with \"outrider republish --table {} "
                       "--where true\"",
                       shell_word(quote_table_name(table.name)));
  const bool is_shared = table.is_shared || !table.readers.empty();
  return (is_shared ? "for every pipeline that reads the table, not only this one: " : "") + send +
         "; then delete them yourself (docs/reference/receipts.md)";
}

std::string kept_times_text(const KeptTimes& times) {
  std::string past = fmt::format("up to {}", times.until);
  if (times.ahead_from.empty()) return past;
  const std::string future = fmt::format("from {} to {}", times.ahead_from, times.ahead_to);
  return times.until == "-infinity" ? future : fmt::format("{} and {}", past, future);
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
                                             const CoveredRows& covered, bool verifiable) {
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
  if (left.is_polled && !left.partition.empty()) {
    found.push_back({Reason::not_known_published,
                     fmt::format("partition {} of {} stays, because some of its rows are not "
                                 "published yet",
                                 left.partition, name),
                     "do not delete them; if \"outrider dead-letters list\" shows them, retry or "
                     "discard them"});
  } else if (left.unknown > 0 || !left.partition.empty()) {
    const char* why = !table.needs_inference ? "have no receipt"
                      : left.of_snapshot ? "were there when the clean-up began, after a snapshot"
                                         : "are not known to be published";
    std::string message =
        left.partition.empty()
            ? fmt::format("at least {} rows of {} stay, because they {}", left.unknown, name, why)
            : fmt::format("partition {} of {} stays, because some of its rows {}", left.partition,
                          name, why);
    const KeptTimes kept = covered.noted.times_for(table.oid);
    if (table.needs_inference && !covered.all &&
        (kept.until != "-infinity" || !kept.ahead_from.empty())) {
      message += fmt::format(" (all with {} {})", column, kept_times_text(kept));
    }
    found.push_back({left.of_snapshot ? Reason::snapshot : Reason::not_known_published,
                     std::move(message), kept_rows_remedy(table, verifiable), left.unknown});
  }
  if (left.unselected > 0) found.push_back(unselected_obstacle(table, left.unselected));
  if (left.undated > 0) {
    found.push_back(
        {Reason::no_time,
         fmt::format("{} rows of {} stay, because their time is NULL or infinity", left.undated,
                     name),
         fmt::format("give new rows a time in {}; for these, {}", column,
                     table.needs_inference ? kept_rows_remedy(table, verifiable)
                                           : "run \"outrider repair --apply\" for each pipeline, "
                                             "then delete them yourself"),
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
