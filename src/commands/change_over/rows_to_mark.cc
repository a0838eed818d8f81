#include "commands/change_over/rows_to_mark.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "commands/shared/database/admin_session.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/receipts/receipt_definition.h"
#include "service/pipeline/pipeline.h"

namespace outrider {
namespace {

/// The number of rows marked as processed in one transaction.
constexpr int kMarkedAtOnce = 5'000;
constexpr std::size_t kLettersCopiedAtOnce = 1'000;

std::string remembered(std::size_t table) {
  return fmt::format("pg_temp.outrider_published_{}", table);
}

/// Returns an SQL condition: the outbox row `o` is unprocessed, and has the same id and physical
/// table as the candidate `p` in the temporary table.
std::string has_remembered_id(const RowsToMark::Table& table) {
  return fmt::format("o.{} = p.outrider_id AND o.tableoid = p.outrider_relation AND {}", table.id,
                     table.book.waits("o."));
}

/// Identifies a candidate row by its xmin as well as its id: ids need not be unique, and a later
/// row with the same id must be published.
constexpr char kIsRememberedRow[] = "o.xmin = p.outrider_xid";

}  // namespace

RowsToMark::RowsToMark(const PipelineConfig& config, SqlSession& session, std::vector<Table> tables)
    : config_(config), session_(session), tables_(std::move(tables)) {}

Result<std::int64_t> RowsToMark::count(const std::string& sql) {
  OUTRIDER_TRY(const QueryResult rows, session_.query(sql));
  return rows.number(0, "count").value_or(0);
}

// Uses one transaction per table, so that many tables cannot fill the server's lock table.
Result<> RowsToMark::remember(const std::string& snapshot) {
  for (std::size_t i = 0; i < tables_.size(); ++i) {
    OUTRIDER_TRY(session_.query(fmt::format(
        R"(BEGIN ISOLATION LEVEL REPEATABLE READ;
{use_snapshot}CREATE TEMPORARY TABLE {remembered} AS
SELECT {id} AS outrider_id, tableoid AS outrider_relation, xmin AS outrider_xid
FROM {table}
WHERE {waits};
COMMIT)",
        fmt::arg(
            "use_snapshot",
            snapshot.empty() ? "" : "SET TRANSACTION SNAPSHOT " + quote_literal(snapshot) + "; "),
        fmt::arg("remembered", remembered(i)), fmt::arg("id", tables_[i].id),
        fmt::arg("table", quote_table_name(tables_[i].name)),
        fmt::arg("waits", tables_[i].book.waits()))));
  }
  return {};
}

// Copies the dead letters' ids to a temporary table, since they may be in another database.
Result<std::int64_t> RowsToMark::copy_letters() {
  OUTRIDER_TRY(
      session_.query("CREATE TEMPORARY TABLE outrider_letters (name bytea, id bytea, xid bigint)"));
  if (!needs_dead_letter_table(config_)) return 0;
  const SecretText& own_dsn = config_.dead_letters.dsn;
  OUTRIDER_TRY(const auto letters, open_dsn(own_dsn.empty() ? config_.source.dsn : own_dsn,
                                            {.application_name = "outrider_change_over"}));
  std::int64_t copied = 0;
  for (std::string after = "0";;) {
    OUTRIDER_TRY(const QueryResult page,
                 letters->query(fmt::format(
                     R"(SELECT number, table_name, event_id, xid
FROM outrider.dead_letters
WHERE slot = {slot} AND number > {after}
ORDER BY number
LIMIT {limit})",
                     fmt::arg("slot", quote_literal(config_.source.slot)), fmt::arg("after", after),
                     fmt::arg("limit", kLettersCopiedAtOnce))));
    if (page.rows.empty()) return copied;
    std::vector<std::string> values;
    for (std::size_t row = 0; row < page.rows.size(); ++row) {
      values.push_back(fmt::format("({}, {}, {})", quote_literal(page.text(row, "table_name")),
                                   quote_literal(page.text(row, "event_id")),
                                   quote_literal(page.text(row, "xid"))));
      after = quote_literal(page.text(row, "number"));
    }
    OUTRIDER_TRY(
        session_.query("INSERT INTO pg_temp.outrider_letters VALUES " + join(values, ", ")));
    copied += static_cast<std::int64_t>(values.size());
  }
}

// The dead letter of an undecodable row has no event id with which to find that row in the outbox.
// To be safe, every row of the same transaction is left unprocessed.
Result<RowsToMark::Letters> RowsToMark::leave_dead_letters() {
  Letters letters;
  OUTRIDER_TRY(letters.stored, copy_letters());
  for (std::size_t i = 0; letters.stored > 0 && i < tables_.size(); ++i) {
    OUTRIDER_TRY(const std::int64_t rows,
                 count(fmt::format(
                     R"(WITH gone AS (
  DELETE FROM {remembered} p
  WHERE EXISTS (
      SELECT FROM pg_temp.outrider_letters l
      WHERE l.id = pg_catalog.convert_to(p.outrider_id::text, 'UTF8')
        AND l.name IN (
          pg_catalog.convert_to({name}, 'UTF8'),
          pg_catalog.convert_to(p.outrider_relation::pg_catalog.regclass::text, 'UTF8')))
    OR p.outrider_xid::text::bigint IN (SELECT xid FROM pg_temp.outrider_letters WHERE id = '')
  RETURNING 1)
SELECT pg_catalog.count(*)
FROM gone)",
                     fmt::arg("remembered", remembered(i)),
                     fmt::arg("name", quote_literal(quote_table_name(tables_[i].name))))));
    letters.rows += rows;
  }
  return letters;
}

Result<RowsToMark::Unknown> RowsToMark::leave_unknown(const std::vector<TableReceipts>& receipts,
                                                      const char* kinds) {
  Unknown unknown;
  for (std::size_t i = 0; i < tables_.size(); ++i) {
    const std::string name = quote_table_name(tables_[i].name);
    const auto own = std::ranges::find(receipts, name, &TableReceipts::outbox);
    const bool has_receipts = own != receipts.end();
    const auto hashes = [&](const char* of_kinds) {
      return has_receipts ? own->hashes_sql(of_kinds, "true") : "SELECT 0 AS hash WHERE false";
    };
    OUTRIDER_TRY(
        const QueryResult rows,
        session_.query(fmt::format(
            R"({settings}
WITH gone AS (
  DELETE FROM {remembered} p
  USING {table} o
  WHERE {same_id}
    AND NOT EXISTS (SELECT FROM ({sent}) s WHERE s.hash = {hash})
  RETURNING {hash} AS hash, {predates} AS predates)
SELECT pg_catalog.count(*),
  pg_catalog.bool_or(predates OR hash IN ({earlier})) AS has_earlier
FROM gone)",
            fmt::arg("settings", kJoinSettings), fmt::arg("remembered", remembered(i)),
            fmt::arg("table", name),
            fmt::arg("same_id", has_remembered_id(tables_[i]) + " AND " + kIsRememberedRow),
            fmt::arg("sent", hashes(kinds)), fmt::arg("earlier", hashes(kEarlierKinds)),
            fmt::arg("hash", has_receipts ? own->definition.hash_sql() : "0"),
            fmt::arg("predates", has_receipts ? own->predates_sql() : "true"))));
    unknown.rows += rows.number(0, "count").value_or(0);
    unknown.need_a_decision |= rows.is_true(0, "has_earlier");
  }
  return unknown;
}

Result<std::int64_t> RowsToMark::mark() {
  std::int64_t marked = 0;
  for (std::size_t i = 0; i < tables_.size(); ++i) {
    const std::string sql = fmt::format(
        R"(WITH p AS (
  DELETE FROM {remembered}
  WHERE ctid = ANY (ARRAY(SELECT ctid FROM {remembered} LIMIT {limit}))
  RETURNING *),
done AS (
  UPDATE {table} o
  SET {mark}
  FROM p
  WHERE {same_id} AND {same_row}
  RETURNING 1)
SELECT pg_catalog.count(*) AS taken, (SELECT pg_catalog.count(*) FROM done) AS marked
FROM p)",
        fmt::arg("remembered", remembered(i)), fmt::arg("limit", kMarkedAtOnce),
        fmt::arg("table", quote_table_name(tables_[i].name)),
        fmt::arg("same_id", has_remembered_id(tables_[i])), fmt::arg("same_row", kIsRememberedRow),
        fmt::arg("mark", tables_[i].book.mark()));
    for (bool more = true; more;) {
      OUTRIDER_TRY(const QueryResult rows, session_.query(sql));
      marked += rows.number(0, "marked").value_or(0);
      more = rows.number(0, "taken").value_or(0) > 0;
    }
    OUTRIDER_TRY(session_.query("DROP TABLE " + remembered(i)));
  }
  return marked;
}

}  // namespace outrider
