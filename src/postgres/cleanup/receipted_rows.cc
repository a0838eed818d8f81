#include "postgres/cleanup/receipted_rows.h"

#include <fmt/format.h>

#include <vector>

#include "base/text.h"
#include "postgres/cleanup/removal_rule.h"
#include "postgres/client/sql_text.h"
#include "postgres/receipts/verified_point.h"

namespace outrider {
namespace {

/// The statement also verifies that new rows still lack the mark, because a default that was added
/// since we read the catalog would make unsent rows look sent.
std::string marked_by_polling(const PolledMarks& marks, const CleanupTable& table,
                              const CleanupLeaf& leaf) {
  return fmt::format(
      R"((({is_sent} AND (
  SELECT pg_catalog.bool_and({starts_unsent})
  FROM pg_catalog.pg_attribute a
  WHERE attrelid IN ({table}, {members}) AND attname = {column})) IS TRUE))",
      fmt::arg("is_sent", marks.is_sent), fmt::arg("starts_unsent", marks.starts_unsent),
      fmt::arg("table", table.oid), fmt::arg("members", join(leaf.members, ", ")),
      fmt::arg("column", quote_literal(marks.column)));
}

}  // namespace

// `is_settled` is NULL for a row without any receipt, and false for an earlier row.
std::string with_receipts_sql(const CleanupTable& table, const std::string& rows,
                              const std::string& judged, bool in_backfill) {
  if (!table.has_receipts()) return rows;
  std::string sql = fmt::format("(SELECT o.*, o.tableoid, o.ctid, o.xmin FROM {}) o", rows);
  for (std::size_t i = 0; i < table.readers.size(); ++i) {
    const std::optional<TableReceipts>& kept = table.readers[i].receipts;
    if (!kept) continue;
    const TableReceipts& receipts = *kept;
    // The planner takes any array for short. So it hashes these rows, and streams the receipts.
    const std::string wanted = in_backfill ? fmt::format(
                                                 R"((hash IN (
   SELECT pg_catalog.unnest(ARRAY(SELECT {hash} FROM {rows} AND ({judged}) IS TRUE)))) IS TRUE)",
                                                 fmt::arg("hash", receipts.definition.hash_sql()),
                                                 fmt::arg("rows", rows), fmt::arg("judged", judged))
                                           : "true";
    sql += fmt::format(
        R"( LEFT JOIN (
    SELECT hash, pg_catalog.bool_or(kind IN {kinds}) AS is_settled
    FROM (
      SELECT r.kind, pg_catalog.unnest(r.hashes) AS hash
      FROM outrider.receipts r
      WHERE {own}
        AND r.second = ANY (ARRAY(
          SELECT DISTINCT {second} FROM {rows} AND ({judged}) IS TRUE))) h
    WHERE {wanted}
    GROUP BY hash) receipt{i}
  ON receipt{i}.hash = {hash})",
        fmt::arg("kinds", kSettledKinds), fmt::arg("own", receipts.own_sql("r")),
        fmt::arg("second", receipts.definition.second_sql()), fmt::arg("rows", rows),
        fmt::arg("judged", judged), fmt::arg("i", i), fmt::arg("wanted", wanted),
        fmt::arg("hash", receipts.definition.hash_sql()));
  }
  return sql + " WHERE true";
}

std::string sent_by_all_sql(const CleanupTable& table, const CleanupLeaf& leaf) {
  std::vector<RowEvidence> evidence;
  for (const TableReader& reader : table.readers) {
    std::string is_sent = reader.marks ? marked_by_polling(*reader.marks, table, leaf) : "false";
    if (reader.receipts) {
      // A mark on a row that is owed a receipt is the work of some other program.
      const std::string is_settled = fmt::format("receipt{}.is_settled", evidence.size());
      const std::string is_earlier =
          fmt::format("({} IS FALSE OR {})", is_settled, reader.receipts->predates_sql());
      is_sent = sql_or(fmt::format("({} IS TRUE)", is_settled), sql_and(is_sent, is_earlier));
    }
    evidence.push_back({reader.selected, std::move(is_sent)});
  }
  return removal_condition(evidence);
}

// Rows that predate the receipts can be most of a table, and have receipts only after a republish.
std::string may_be_sent_sql(const CleanupTable& table) {
  std::vector<RowEvidence> evidence;
  for (const TableReader& reader : table.readers) {
    std::string is_sent =
        reader.marks ? fmt::format("(({}) IS TRUE)", reader.marks->is_sent) : "false";
    if (const std::optional<TableReceipts>& receipts = reader.receipts) {
      const std::string earlier = fmt::format("r.second < {}", receipts->first_second);
      is_sent = sql_or(is_sent, fmt::format("(NOT {} OR EXISTS ({}))", receipts->predates_sql(),
                                            receipts->hashes_sql(kSettledKinds, earlier)));
    }
    evidence.push_back({reader.selected, std::move(is_sent)});
  }
  return removal_condition(evidence);
}

// A polled table need not have cleanup.time_column.
std::string receipts_time_sql(const CleanupTable& table) {
  for (const TableReader& reader : table.readers) {
    if (reader.receipts) return reader.receipts->definition.time_sql();
  }
  return {};
}

std::string note_cleaned_sql(const CleanupTable& table, const std::string& rows) {
  return fmt::format(
      R"(UPDATE outrider.receipt_tables t
SET cleaned_second = c.second
FROM (SELECT pg_catalog.max({second}) AS second FROM {rows}) c
WHERE t.outbox = {outbox}
  AND c.second > coalesce(t.cleaned_second, {undated})
  AND t.slot NOT LIKE '%{point_suffix}')",
      fmt::arg("second", receipt_second_sql(receipts_time_sql(table))), fmt::arg("rows", rows),
      fmt::arg("outbox", quote_literal(quote_table_name(table.name))),
      fmt::arg("undated", kUndated), fmt::arg("point_suffix", kPointSuffix));
}

}  // namespace outrider
