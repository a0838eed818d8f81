#include "postgres/recovery/recovery_sql.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/text.h"
#include "postgres/client/sql_text.h"
#include "postgres/snapshot/open_writers.h"

namespace outrider {

std::string receipts_defect(const RegisteredTable& table) {
  if (table.is_absent) return {};
  if (!table.receipts()) return table.outbox + " has no receipts from before the gap";
  if (!table.renamed_from.empty()) return table.outbox + " was renamed meanwhile";
  if (!table.awaits_earlier_rows) return {};
  return "the receipts of " + table.outbox + " began while the slot still held rows for it";
}

// A table without any receipt goes by its neighbours, or by the time at which the marker was made.
std::string floor_sql() {
  const std::string zone =
      fmt::format("CASE WHEN t.definition::json ->> 'time_type' LIKE '{}(%' THEN {} ELSE 0 END",
                  static_cast<unsigned>(kTimestampOid), kZoneBehindMax);
  return fmt::format(
      R"(coalesce(t.floor_second,
  (SELECT least(r.second, {written} - {zone}) - {trail} FROM outrider.receipts r
   WHERE r.slot = t.slot AND r.outbox = t.outbox AND r.second BETWEEN {dated} AND {now}
   ORDER BY r.second DESC LIMIT 1),
  coalesce(
    (SELECT pg_catalog.max(n.floor_second) FROM outrider.receipt_tables n WHERE n.slot = t.slot),
    (SELECT pg_catalog.min(r.second) - {trail} FROM outrider.receipts r
     WHERE r.slot = t.slot AND r.outbox = ''),
    {now}) - {zone}))",
      fmt::arg("trail", kFloorTrail), fmt::arg("dated", kUndated + 1), fmt::arg("zone", zone),
      fmt::arg("now", receipt_second_sql("pg_catalog.now()")),
      fmt::arg("written", receipt_second_sql("r.written_at")));
}

std::string recoverable_sql(const TableReceipts& table, Second floor) {
  const ReceiptDefinition& rows = table.definition;
  const Second from = std::max({floor, table.first_second, kUndated + 1});
  return fmt::format(
      R"({between}
  AND {selected}
  AND NOT EXISTS (
    SELECT FROM ({receipted}) outrider_receipt WHERE outrider_receipt.hash = {hash}))",
      fmt::arg("between", rows.between_sql(from, kEndOfTime)),
      fmt::arg("selected", rows.selected_sql()),
      fmt::arg("receipted", table.hashes_sql(kAllKinds, fmt::format("r.second >= {}", from))),
      fmt::arg("hash", rows.hash_sql()));
}

std::string receipt_entry_sql(const ReceiptDefinition& definition) {
  return fmt::format("pg_catalog.concat({}, ':', {}, ',')", definition.second_sql(),
                     definition.hash_sql());
}

std::string write_carried_receipts_sql(const std::string& slot, const RecoveryProgress& progress) {
  if (progress.receipts.empty()) return {};
  const std::string rows = fmt::format(
      R"(SELECT pg_catalog.split_part(entry, ':', 1)::bigint AS second,
  pg_catalog.split_part(entry, ':', 2)::bigint AS hash
FROM pg_catalog.string_to_table({receipts}, ',') entry
WHERE entry <> '')",
      fmt::arg("receipts", quote_literal(progress.receipts)));
  return TableReceipts{slot, progress.table, {}}.insert_sql('f', rows) + "; ";
}

std::string open_writers_sql(const std::vector<TableReceipts>& tables) {
  const auto name = [](const TableReceipts& table) { return quote_literal(table.outbox); };
  return table_writers_sql(fmt::format(
      R"(l.relation IN (
    SELECT pg_catalog.unnest({tree})
    FROM pg_catalog.unnest(ARRAY[{names}]::text[]) outbox))",
      fmt::arg("tree", table_tree_sql("pg_catalog.to_regclass(outbox)::pg_catalog.oid")),
      fmt::arg("names", join(tables, ", ", name))));
}

}  // namespace outrider
