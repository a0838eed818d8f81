// The statements that select the rows of a recovery, and check that it may send them.
//
// The relay and `adopt` share them, so that the command counts what the relay sends. Pure. Rules:
// docs/internals/design/receipts.md.
#pragma once

#include <string>
#include <vector>

#include "core/checkpoint/recovery_progress.h"
#include "postgres/receipts/receipt_definition.h"
#include "postgres/receipts/receipt_registry.h"

namespace outrider {

inline constexpr char kMessagesLeaveNoRows[] = "logical messages leave no rows";

/// Why the table's receipts do not tell which rows of a gap are unsent, as a clause; or empty.
std::string receipts_defect(const RegisteredTable& table);

/// An expression for the floor of the row `t` of outrider.receipt_tables, which may not have one
/// yet.
std::string floor_sql();

/// The condition that a row is above the floor and has no receipt. It needs kJoinSettings.
std::string recoverable_sql(const TableReceipts& table, Second floor);

/// An expression for a row's entry in RecoveryProgress::receipts.
std::string receipt_entry_sql(const ReceiptDefinition& definition);

/// Writes the receipts that a checkpoint has brought along. Ends with a semicolon, or is empty.
std::string write_carried_receipts_sql(const std::string& slot, const RecoveryProgress& progress);

/// Lists the open transactions that have written to these tables: `id`, `pid` and `application`.
std::string open_writers_sql(const std::vector<TableReceipts>& tables);

}  // namespace outrider
