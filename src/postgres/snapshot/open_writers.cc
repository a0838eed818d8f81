#include "postgres/snapshot/open_writers.h"

#include <fmt/format.h>

#include <chrono>
#include <utility>

#include "base/text.h"
#include "postgres/client/sql_text.h"
#include "postgres/preflight/outbox_tables.h"

namespace outrider {
namespace {

/// After so long a writer is named.
constexpr std::chrono::seconds kUnnamedWaitMax{1};

// A table that the catalog does not show yet may be a new partition, or a new match of a pattern.
std::string may_be_outbox_sql(const TableRule& rule) {
  return fmt::format(
      R"((l.relation IN (SELECT pg_catalog.unnest({tree}) FROM ({tables}) o CROSS JOIN {class} c)
  OR NOT EXISTS (SELECT FROM pg_catalog.pg_class WHERE oid = l.relation)))",
      fmt::arg("tree", table_tree_sql("c.oid")), fmt::arg("tables", outbox_tables_sql(rule)),
      fmt::arg("class", kClassOfOutboxTableSql));
}

}  // namespace

// A transaction keeps its locks until its commit is visible. Any role can see them.
std::string table_writers_sql(std::string_view condition) {
  return fmt::format(
      R"(SELECT DISTINCT l.virtualtransaction AS id,
  l.pid,
  a.application_name AS application
FROM pg_catalog.pg_locks l
LEFT JOIN pg_catalog.pg_stat_activity a USING (pid)
WHERE l.mode = 'RowExclusiveLock'
  AND l.granted
  AND l.database = (
    SELECT oid FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database())
  AND {})",
      condition);
}

std::string table_writer_text(const QueryResult& rows, std::size_t row) {
  if (!rows.value(row, "pid")) return "a prepared transaction (see pg_prepared_xacts)";
  return fmt::format("the open transaction of process {} (application {})", rows.text(row, "pid"),
                     quote_escaping(rows.text(row, "application"), '"'));
}

StandbyWait::StandbyWait(const TableRule& rule, NoteSink note, MonoTime now)
    : condition_(may_be_outbox_sql(rule)), note_(std::move(note)), began_(now) {}

// The setting counts only at first, since commits go on waiting for a moment after it is emptied.
std::string StandbyWait::statement() const {
  if (!awaited_) {
    return table_writers_sql("pg_catalog.current_setting('synchronous_standby_names') <> '' AND " +
                             condition_);
  }
  return fmt::format("SELECT pg_catalog.pg_sleep({}); {}", named_.empty() ? "0.05" : "0.5",
                     table_writers_sql("true"));
}

void StandbyWait::take(const QueryResult& rows, MonoTime now) {
  std::set<std::string> open;
  std::string who;
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    if (awaited_ && !awaited_->contains(rows.text(row, "id"))) continue;
    open.insert(rows.text(row, "id"));
    if (who.empty() || who != named_) who = table_writer_text(rows, row);
  }
  awaited_ = std::move(open);
  if (is_over() || now - began_ < kUnnamedWaitMax) return;
  const bool is_repeated = std::exchange(named_, who) == who;
  note_({is_repeated ? LogLevel::debug : LogLevel::warn,
         "the resumed snapshot waits for " + who +
             ", whose commit may be waiting for a synchronous standby; no event is lost",
         {},
         ErrorCause::lock});
}

}  // namespace outrider
