#include "postgres/receipts/receipt_batch.h"

#include <fmt/core.h>

#include <limits>
#include <optional>
#include <utility>

#include "base/timestamp_text.h"
#include "postgres/client/sql_text.h"
#include "postgres/receipts/owed_rows.h"
#include "postgres/receipts/receipt_definition.h"

namespace outrider {
namespace {

constexpr std::size_t kBinaryTimeBytes = 8;

std::string_view table_of_row(std::string_view row) { return row.substr(0, row.find('\0')); }

}  // namespace

void append_row_identity(const IdentityColumns& columns, const Insert& insert, std::string& row) {
  row += columns.outbox;
  if (!columns.is_known) return;
  row += '\0';
  const std::vector<Column>& described = insert.relation->columns;
  const std::string_view text = insert.text_or_empty(columns.time);
  const std::optional<WallTime> time = described[columns.time].type_oid == kTimestampOid
                                           ? parse_timestamp(text)
                                           : parse_timestamptz(text);
  // The largest number is PostgreSQL's infinity, which has the same hash as NULL.
  row += time ? binary_timestamptz(*time) : binary_int8(std::numeric_limits<std::int64_t>::max());
  for (const std::size_t column : columns.key) {
    if (column != columns.key.front()) row += kKeySeparator;
    if (described[column].type_oid == kByteaOid) row += "\\x";
    row += insert.text_or_empty(column);
  }
}

void ReceiptBatch::add(std::string_view row) {
  const std::string_view table = table_of_row(row);
  if (table.size() == row.size()) return forgo(row);
  auto known = tables_.find(table);
  if (known == tables_.end()) {
    known = tables_.emplace(table, static_cast<std::int32_t>(tables_.size() + 1)).first;
    table_names_.add(table);
  }
  row.remove_prefix(table.size() + 1);
  table_numbers_.add(binary_int4(known->second));
  times_.add(row.substr(0, kBinaryTimeBytes));
  keys_.add(row.substr(kBinaryTimeBytes));
}

void ReceiptBatch::forgo(std::string_view row) {
  const std::string_view table = table_of_row(row);
  if (!uncovered_.contains(table)) uncovered_.emplace(table);
}

void ReceiptBatch::forgo_all() {
  ReceiptBatch refused = std::exchange(*this, {});
  uncovered_ = std::move(refused.uncovered_);
  for (const auto& [table, number] : refused.tables_) uncovered_.insert(table);
}

std::string ReceiptBatch::with_sql(const std::string& slot, const std::string& same_server) const {
  std::string sql;
  if (!tables_.empty()) {
    sql = fmt::format(
        R"(sent AS (
  INSERT INTO outrider.receipts (slot, outbox, kind, second, hashes)
  SELECT {slot}, $1[number],
    CASE WHEN {same_server} THEN 's' ELSE 'f' END::"char",
    second, hashes
  FROM (
    SELECT number, {second} AS second, pg_catalog.array_agg({hash}) AS hashes
    FROM (
      SELECT pg_catalog.unnest($2) AS number,
        pg_catalog.unnest($3) AS key,
        pg_catalog.unnest($4) AS at) o
    GROUP BY 1, 2) g), )",
        fmt::arg("slot", quote_literal(slot)), fmt::arg("same_server", same_server),
        fmt::arg("second", receipt_second_sql("at")),
        fmt::arg("hash", receipt_hash_sql("key", "at")));
  }
  if (!uncovered_.empty()) {
    sql += fmt::format(
        R"(uncovered AS (
  INSERT INTO outrider.receipt_tables AS t (slot, outbox)
  SELECT {slot}, pg_catalog.unnest({tables}::text[])
  ON CONFLICT (slot, outbox) DO UPDATE
  SET first_second = NULL
  WHERE t.first_second IS NOT NULL),
unowed AS ({forget}), )",
        fmt::arg("forget", forget_owed_rows_sql(
                               slot, "outbox = ANY (" + array_literal(uncovered_) + "::text[])")),
        fmt::arg("slot", quote_literal(slot)), fmt::arg("tables", array_literal(uncovered_)));
  }
  return sql;
}

std::vector<SqlParameter> ReceiptBatch::parameters() {
  if (tables_.empty()) return {};
  return {{kTextArrayOid, table_names_.bytes()},
          {kInt4ArrayOid, table_numbers_.bytes()},
          {kTextArrayOid, keys_.bytes()},
          {kTimestamptzArrayOid, times_.bytes()}};
}

}  // namespace outrider
