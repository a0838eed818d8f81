// What a table's receipts still owed when other tables or another filter made them begin anew.
//
// Receipts that begin excuse every row that has none. But the former receipts are still true, so a
// row that they covered and that has none is either in the slot or missed. Their terms are kept in
// a row of outrider.receipt_tables until the new ones have begun, which leave such rows owed.
// Whatever else makes the receipts begin anew deletes that row. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "postgres/client/query_result.h"
#include "postgres/receipts/receipt_definition.h"

namespace outrider {

/// Follows the slot in those rows.
inline constexpr char kOwedSuffix[] = "/owed";

struct OwedRows {
  TableReceipts former;
  Second floor = kUndated;
};

/// Keeps the terms of each table whose receipts are complete. It has to precede the reset in the
/// same transaction, and ends with a semicolon.
std::string keep_owed_rows_sql(const std::string& slot);
/// `condition` is on the column `outbox`.
std::string forget_owed_rows_sql(const std::string& slot, std::string_view condition = "true");

std::string owed_rows_sql(const TableReceipts& table);
std::optional<OwedRows> take_owed_rows(const QueryResult& rows, const TableReceipts& table);

/// As begin_receipts_sql(), but the `owed` rows do not become earlier ones.
std::string begin_owing_receipts_sql(const TableReceipts& table,
                                     const std::optional<OwedRows>& owed, Second keep_from,
                                     Second keep_until);

}  // namespace outrider
