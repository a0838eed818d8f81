#include "postgres/polling/table_listing.h"

#include <fmt/core.h>

#include <map>
#include <utility>

#include "base/text.h"
#include "core/route/outbox_layout.h"
#include "postgres/polling/polled_table.h"
#include "postgres/preflight/outbox_access.h"
#include "postgres/preflight/outbox_tables.h"

namespace outrider {
namespace {

Error listing_fault(std::string message, std::string hint) {
  return {ErrorKind::configuration, std::move(message), std::move(hint), {}};
}

std::optional<Error> judge_listed(const QueryResult& rows, std::size_t row,
                                  const ListedTable& table,
                                  const std::map<std::string, QualifiedName, std::less<>>& by_oid,
                                  const PollingConfig& polling) {
  const std::string name = quote_table_name(table.name);
  if (table.oid.empty()) {
    return listing_fault(fmt::format("outbox table {} does not exist", name),
                         "create it with outrider init, or remove it from outbox.tables");
  }
  // Reject a partition or child of another outbox table: its rows would be polled through both
  // tables, under locks that do not exclude each other.
  const std::string ancestors = rows.text(row, "ancestors");
  for (const std::string_view oid : split_at(ancestors, ',')) {
    if (const auto ancestor = by_oid.find(oid); ancestor != by_oid.end()) {
      return listing_fault(
          fmt::format(
              "outbox table {} is a partition or child of outbox table {}, and is polled with it",
              name, quote_table_name(ancestor->second)),
          "take it out of outbox.tables, or name it in outbox.exclude_tables");
    }
  }
  if (!rows.is_true(row, "granted")) {
    const bool marks = polling.on_success == OnPublished::mark;
    return grant_hint(marks ? "SELECT, UPDATE" : "SELECT, UPDATE, DELETE", table.name,
                      rows.text(row, "role"))
        .error(ErrorKind::configuration,
               fmt::format("the relay's role may not read and mark the rows of outbox table {}",
                           name));
  }
  return std::nullopt;
}

}  // namespace

// The query returns a row even if no table matches. OFFSET 0 stops the planner from flattening the
// subqueries, so that each remains an index look-up.
std::string table_listing_sql(const TableRule& rule, const PollingConfig& polling) {
  return fmt::format(
      R"(SELECT pg_catalog.pg_backend_pid() AS pid,
  pg_catalog.pg_is_in_recovery() AS recovery,
  current_user AS role,
  t.schema_name, t.table_name, c.*
FROM (SELECT) one
LEFT JOIN ({tables}) t ON true
LEFT JOIN LATERAL (
    SELECT c.oid,
      c.xmin AS version,
      pg_catalog.has_schema_privilege(c.relnamespace, 'USAGE')
        AND pg_catalog.has_table_privilege(c.oid, 'SELECT')
        AND pg_catalog.has_any_column_privilege(c.oid, 'UPDATE'){may_delete} AS granted,
      (WITH RECURSIVE up(oid) AS (
         SELECT inhparent
         FROM pg_catalog.pg_inherits
         WHERE inhrelid = c.oid
         UNION
         SELECT i.inhparent
         FROM up, pg_catalog.pg_inherits i
         WHERE i.inhrelid = up.oid)
       SELECT pg_catalog.string_agg(oid::text, ',')
       FROM up) AS ancestors
    FROM pg_catalog.pg_class c
    WHERE c.relname = t.table_name
      AND c.relkind IN ('r', 'p')
      AND c.relnamespace = (
        SELECT oid FROM pg_catalog.pg_namespace WHERE nspname = t.schema_name)
    OFFSET 0) c
  ON true)",
      fmt::arg("tables", outbox_tables_sql(rule)),
      fmt::arg("may_delete", polling.on_success == OnPublished::mark
                                 ? ""
                                 : " AND pg_catalog.has_table_privilege(c.oid, 'DELETE')"));
}

Result<TableListing> take_table_listing(const QueryResult& rows, const PollingConfig& polling) {
  if (rows.is_true(0, "recovery")) return fail(standby_error());
  TableListing listing{static_cast<int>(rows.number(0, "pid").value_or(0)), {}};
  std::map<std::string, QualifiedName, std::less<>> by_oid;
  for (std::size_t row = 0; row < rows.rows.size() && rows.value(row, "table_name"); ++row) {
    ListedTable& table = listing.tables.emplace_back();
    table.name = {rows.text(row, "schema_name"), rows.text(row, "table_name")};
    table.oid = rows.text(row, "oid");
    table.version = fmt::format("{} {}", table.oid, rows.text(row, "version"));
    if (!table.oid.empty()) by_oid.emplace(table.oid, table.name);
  }
  for (std::size_t row = 0; row < listing.tables.size(); ++row) {
    listing.tables[row].fault = judge_listed(rows, row, listing.tables[row], by_oid, polling);
  }
  return listing;
}

}  // namespace outrider
