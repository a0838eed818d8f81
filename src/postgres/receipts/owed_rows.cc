#include "postgres/receipts/owed_rows.h"

#include <fmt/format.h>

#include <utility>

#include "postgres/client/sql_text.h"
#include "postgres/receipts/receipt_registry.h"

namespace outrider {
namespace {

/// So many of a table's newest rows are recorded one by one when its receipts begin.
constexpr int kEarlierRowsMax = 100'000;

/// Continues a condition: the former filter has withheld the row, whose time does not excuse it.
std::string not_owed_sql(const TableReceipts& former) {
  return fmt::format(" AND ({}) IS NOT TRUE AND {}", former.definition.selected_sql(),
                     former.definition.between_sql(former.first_second, kEndOfTime));
}

}  // namespace

// Terms that an earlier change has left are void if another filter has been in use since.
std::string keep_owed_rows_sql(const std::string& slot) {
  return fmt::format(
      R"(DELETE FROM outrider.receipt_tables o
WHERE o.slot = {owed} AND NOT EXISTS (
  SELECT FROM outrider.receipt_tables t
  WHERE t.slot = {slot} AND t.outbox = o.outbox AND t.definition = o.definition
    AND t.first_second IS NULL);
INSERT INTO outrider.receipt_tables (slot, outbox, definition, first_second, floor_second)
SELECT {owed}, outbox, definition, first_second, floor_second
FROM outrider.receipt_tables
WHERE slot = {slot} AND (definition, first_second) IS NOT NULL
  AND (absent_since, renamed_from) IS NULL AND {has_marker};
)",
      fmt::arg("owed", quote_literal(slot + kOwedSuffix)), fmt::arg("slot", quote_literal(slot)),
      fmt::arg("has_marker", has_marker_sql(slot)));
}

std::string forget_owed_rows_sql(const std::string& slot, std::string_view condition) {
  return fmt::format("DELETE FROM outrider.receipt_tables WHERE slot = {} AND {}",
                     quote_literal(slot + kOwedSuffix), condition);
}

// A former filter cannot be applied any more if its column is gone, or is no longer of type jsonb.
std::string owed_rows_sql(const TableReceipts& table) {
  return fmt::format(
      R"(SELECT definition, first_second, floor_second
FROM outrider.receipt_tables
WHERE slot = {owed} AND outbox = {outbox} AND (
  definition::jsonb ->> 'type_column' IS NULL OR EXISTS (
    SELECT FROM pg_catalog.pg_attribute
    WHERE attrelid = pg_catalog.to_regclass({outbox})
      AND attname = definition::jsonb ->> 'type_column'
      AND (definition::jsonb -> 'type_members' = '[]'
        OR atttypid = 'pg_catalog.jsonb'::pg_catalog.regtype))))",
      fmt::arg("owed", quote_literal(table.slot + kOwedSuffix)),
      fmt::arg("outbox", quote_literal(table.outbox)));
}

std::optional<OwedRows> take_owed_rows(const QueryResult& rows, const TableReceipts& table) {
  if (rows.rows.empty()) return std::nullopt;
  std::optional<ReceiptDefinition> former = ReceiptDefinition::decode(rows.text(0, "definition"));
  const std::optional<Second> first = rows.number(0, "first_second");
  if (!former || !first) return std::nullopt;
  return OwedRows{{table.slot, table.outbox, std::move(*former), *first},
                  rows.number(0, "floor_second").value_or(kUndated)};
}

// Recording the rows themselves, and not only a time, tells them from later rows with any date.
std::string begin_owing_receipts_sql(const TableReceipts& table,
                                     const std::optional<OwedRows>& owed, Second keep_from,
                                     Second keep_until) {
  const ReceiptDefinition& rows = table.definition;
  // With the same filter there is no new earlier row, and the server need not search for one.
  const bool is_same = owed && owed->former.definition.encode() == rows.encode();
  const std::string is_new = is_same ? " AND false" : owed ? not_owed_sql(owed->former) : "";
  const std::string unknown = fmt::format(
      R"(SELECT {second} AS second, {hash} AS hash
FROM {table} o
WHERE {selected}
  AND {second} NOT BETWEEN {keep_from} AND {keep_until}
  AND (
    {time} >= coalesce((SELECT at FROM start), '-infinity')
    OR {time} IS NULL AND (SELECT at FROM start) IS NULL)
EXCEPT
SELECT r.second, pg_catalog.unnest(r.hashes)
FROM outrider.receipts r
WHERE {own} AND r.second >= (SELECT second FROM start))",
      fmt::arg("second", rows.second_sql()), fmt::arg("hash", rows.hash_sql()),
      fmt::arg("table", table.outbox), fmt::arg("selected", rows.selected_sql() + is_new),
      fmt::arg("keep_from", keep_from), fmt::arg("keep_until", keep_until),
      fmt::arg("time", rows.time_sql()),
      fmt::arg("own", table.own_sql("r") + (is_same ? is_new : "")));
  std::string floor = keep_from == kEndOfTime ? "NULL"
                                              : fmt::format("least({}, {}) + 1", keep_until,
                                                            receipt_second_sql("pg_catalog.now()"));
  std::string first = "(SELECT second FROM start)";
  std::string taking;
  if (owed) {
    // The floors hold back rows that may have been sent without a receipt.
    floor =
        fmt::format("greatest({}, t.floor_second, nullif({}, {}))", floor, owed->floor, kUndated);
    first = fmt::format("greatest({}, {})", first, owed->former.first_second);
    // If the terms were deleted meanwhile, the next round begins the receipts without them.
    taking =
        fmt::format(",\ntaken AS ({} RETURNING 1)",
                    forget_owed_rows_sql(table.slot, "outbox = " + quote_literal(table.outbox)));
  }
  return fmt::format(
      R"(WITH start AS MATERIALIZED (
  SELECT at, {second} AS second
  FROM (
    SELECT (
      SELECT pg_catalog.date_trunc('second', {time})
      FROM {table} o
      WHERE {time} <= pg_catalog.now() AND {before_gap}
      ORDER BY {time} DESC
      OFFSET {rows} LIMIT 1) AS at
    OFFSET 0) s),
earlier AS ({insert}){taking}
UPDATE outrider.receipt_tables t
SET first_second = {first},
  floor_second = {floor},
  earlier_until = CASE WHEN EXISTS (SELECT FROM {table}) THEN ({wal_end}) END
WHERE {own} AND t.definition = {definition}{if_taken})",
      fmt::arg("taking", taking), fmt::arg("first", first),
      fmt::arg("if_taken", owed ? " AND EXISTS (SELECT FROM taken)" : ""), fmt::arg("floor", floor),
      fmt::arg("wal_end", kLastRecordEndSql), fmt::arg("second", receipt_second_sql("at")),
      fmt::arg("time", rows.time_sql()), fmt::arg("table", table.outbox),
      fmt::arg("rows", kEarlierRowsMax),
      fmt::arg("before_gap", rows.between_sql(kUndated + 1, keep_from) + is_new),
      fmt::arg("insert", table.insert_sql('e', unknown)), fmt::arg("own", table.own_sql("t")),
      fmt::arg("definition", quote_literal(rows.encode())));
}

}  // namespace outrider
