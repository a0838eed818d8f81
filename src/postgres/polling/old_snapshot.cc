#include "postgres/polling/old_snapshot.h"

#include <fmt/core.h>

#include <utility>

#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/polling/polling_sql.h"

namespace outrider {
namespace {

constexpr int kDeadEntriesMax = 10'000;

// A transaction that has written holds back the snapshots of every database, and is named before
// them. Autovacuum has no user, and holds back nothing.
constexpr char kOldestHolderSql[] = R"(SELECT * FROM (
  SELECT horizon, horizon = backend_xid AS writes, pg_catalog.format(
      'the session with pid %s (role %I, application %L)', pid, usename, application_name) AS holder
    FROM pg_catalog.pg_stat_activity, pg_catalog.unnest(ARRAY[backend_xid, CASE WHEN datname IS NULL
      OR datname = pg_catalog.current_database() THEN backend_xmin END]) horizon
    WHERE usename IS NOT NULL AND pid <> pg_catalog.pg_backend_pid()
  UNION ALL SELECT transaction, true, pg_catalog.format('the prepared transaction %L', gid)
    FROM pg_catalog.pg_prepared_xacts
  UNION ALL SELECT xmin, false, pg_catalog.format('the standby behind slot %I', slot_name)
    FROM pg_catalog.pg_replication_slots) h
WHERE horizon IS NOT NULL ORDER BY pg_catalog.age(horizon) DESC, writes IS TRUE DESC LIMIT 1)";

}  // namespace

// The first scan lets the server drop the entries that nobody needs, so only the second counts.
std::string old_snapshot_sql(const PolledTable& table) {
  const std::string name = quote_table_name(table.table.name);
  // Any other order could lead the planner to the primary key, and so through all sent rows.
  const std::string scan =
      fmt::format("SELECT ctid FROM {} WHERE {}{} LIMIT 1", name, table.book.waits(),
                  table.due ? " ORDER BY " + table.due->value() : "");
  const std::string passed = fmt::format(
      R"((SELECT coalesce(
   pg_catalog.sum(
     pg_catalog.pg_stat_get_xact_tuples_returned(indexrelid) -
       pg_catalog.pg_stat_get_xact_tuples_fetched(indexrelid)),
   0)
 FROM pg_catalog.pg_index
 WHERE indrelid = ANY ({tree})))",
      fmt::arg("tree", table_tree_sql(table.oid_sql())));
  return fmt::format(
      R"({settings};
{scan};
SELECT pg_catalog.set_config('outrider.passed', {passed}::text, true);
{scan};
SELECT {name} AS outbox, e.entries, h.*
FROM (
    SELECT {passed} - pg_catalog.current_setting('outrider.passed')::bigint AS entries
    OFFSET 0) e,
  ({oldest_holder}) h
WHERE e.entries >= {entries})",
      fmt::arg("settings", PollingSql::plan_settings()), fmt::arg("scan", scan),
      fmt::arg("passed", passed), fmt::arg("name", quote_literal(name)),
      fmt::arg("oldest_holder", kOldestHolderSql), fmt::arg("entries", kDeadEntriesMax));
}

std::optional<Error> take_old_snapshot(const QueryResult& rows) {
  if (rows.rows.empty()) return std::nullopt;
  return Error{ErrorKind::transient,
               fmt::format("each poll of {} reads past {} sent rows, because {} holds an old "
                           "snapshot; events are safe, but polling gets slower with each one",
                           rows.text(0, "outbox"), rows.text(0, "entries"), rows.text(0, "holder")),
               "end that transaction, or wait for it: polling then recovers by itself",
               {}};
}

void OldSnapshotWatch::on_batch(const PolledTable& table, std::size_t rows, MonoTime now) {
  rows_ += rows;
  if (due_at_ || rows_ < kRowsBetweenChecks) return;
  sql_ = old_snapshot_sql(table);
  due_at_ = now + kDelay;
}

std::string OldSnapshotWatch::ask() {
  rows_ = 0;
  due_at_.reset();
  return sql_;
}

std::optional<Error> OldSnapshotWatch::take(const Answer& answer, MonoTime now) {
  std::optional<Error> found = answer.error ? std::nullopt : take_old_snapshot(answer.rows);
  const std::string before = std::exchange(horizon_, found ? answer.rows.text(0, "horizon") : "");
  if (!found) return std::nullopt;
  const bool lasts = horizon_ == before;
  due_at_ = lasts ? now + kRepeatAfter : now + kDelay;
  return lasts ? found : std::nullopt;
}

}  // namespace outrider
