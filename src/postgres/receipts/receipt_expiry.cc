#include "postgres/receipts/receipt_expiry.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace outrider {
namespace {

constexpr Second kExpiryAge = 7 * kDayInSeconds;
/// A sweep leaves the floor less than a day behind all but the last few receipts.
constexpr int kUnsweptReceiptsMin = 10;
/// New receipts wait for these statements, so the tables share this number of deleted rows.
constexpr std::size_t kExpiredRowsMax = 2'000;
/// One table's share is still more than it can gain between two refreshes.
constexpr std::size_t kExpiredTableRowsMin = 400;

// Nothing expires unless old receipts far above the floor show that the sweeps ended long ago.
// Another pipeline's clean-up needs the receipts of the rows that it has yet to delete.
std::string expire_table_sql(const RegisteredTable& table, std::size_t rows) {
  const TableReceipts receipts{table.slot, table.outbox, {}};
  return fmt::format(
      R"(WITH old AS NOT MATERIALIZED (SELECT r.second, r.written_at FROM outrider.receipts r
  WHERE {sent} AND r.second < (SELECT least({now} - {age}, t.cleaned_second)
    FROM outrider.receipt_tables t WHERE {registered} AND (t.cleaned_second IS NOT NULL
      OR NOT EXISTS (SELECT FROM outrider.receipt_tables other
        WHERE other.table_oid = t.table_oid AND other.slot <> t.slot))) ORDER BY r.second),
expired AS (DELETE FROM outrider.receipts r WHERE {sent}
  AND r.second <= (SELECT pg_catalog.max(second) FROM (
    SELECT second FROM old ORDER BY second LIMIT {rows}) oldest)
  AND pg_catalog.row_security_active({oid}::pg_catalog.oid)
  AND EXISTS (SELECT FROM old WHERE second > {unswept}
    AND written_at < pg_catalog.now() - {age} * interval '1 second' OFFSET {few})
  RETURNING r.second)
UPDATE outrider.receipt_tables t SET floor_second = greatest(t.floor_second, e.second + 1)
FROM (SELECT pg_catalog.max(second) AS second FROM expired) e
WHERE {registered} AND e.second IS NOT NULL;
)",
      fmt::arg("sent", fmt::format("{} AND r.kind IN {} AND r.second >= {}", receipts.own_sql("r"),
                                   kSentKinds, table.floor_second)),
      fmt::arg("registered", receipts.own_sql("t")), fmt::arg("age", kExpiryAge),
      fmt::arg("now", receipt_second_sql("pg_catalog.now()")), fmt::arg("rows", rows),
      fmt::arg("oid", table.oid), fmt::arg("unswept", table.floor_second + kDayInSeconds),
      fmt::arg("few", kUnsweptReceiptsMin));
}

}  // namespace

std::string expire_receipts_sql(const std::vector<CandidateTable>& tables,
                                const std::vector<RegisteredTable>& registered) {
  std::set<std::string> unreadable;
  for (const CandidateTable& table : tables) {
    if (!table.is_readable) unreadable.insert(table.oid);
  }
  std::string sql;
  for (const RegisteredTable& table : registered) {
    if (!table.definition || table.is_absent || !unreadable.contains(table.oid)) continue;
    sql += expire_table_sql(table,
                            std::max(kExpiredRowsMax / unreadable.size(), kExpiredTableRowsMin));
  }
  return sql;
}

}  // namespace outrider
