// The SQL by which a repair selects rows, and the age from which a row counts as history.
//
// The receipts of old rows are deleted when those rows leave the table. So a row that comes back,
// as in a partition that is attached again, looks like a missed one. Conditions are for statements
// that give the table no alias. The functions with a session block, and return its errors.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "commands/shared/losses/damage.h"

namespace outrider {

struct History {
  /// By the table, the second before which a row is much older than its gap and than the newest
  /// receipt. A row without a time is such a row too.
  std::map<std::string, Second> until;
  std::int64_t unsent_rows = 0;  ///< Those of them without a receipt.

  std::string old_sql(const TableReceipts& table) const;
  std::string recent_sql(const TableReceipts& table) const;
};
/// Call it before rows are sent, since their receipts would move the boundary.
Result<History> find_history(SqlSession& session, const Damage& damage,
                             const std::vector<Gap>& gaps);

std::string lacks_receipt_sql(const TableReceipts& table);
/// Receipts that began during or after a gap have taken its rows for earlier ones.
std::string earlier_rows_sql(const TableReceipts& table, const Gap& gap);
/// The earliest time that a row of the gap can have.
WallTime first_time_in_gap(const ReceiptDefinition& rows, const Gap& gap);
std::string dated_in_gap_sql(const ReceiptDefinition& rows, const Gap& gap);

/// A condition for rows that neither this slot nor one that is made later can bring.
Result<std::string> read_before_slot_sql(SqlSession& session, const std::string& slot);

}  // namespace outrider
