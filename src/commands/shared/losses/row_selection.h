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
  /// By the table, the second from which a recovery would send rows, unless no relay has seen it.
  std::map<std::string, Second> floors;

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

/// Returns a transaction id. The rows of earlier transactions are neither in this slot nor in one
/// that is made later. `noted` is such an id from just before the slot was made, or zero.
Result<std::uint32_t> read_slot_xmin(SqlSession& session, const std::string& slot,
                                     std::uint32_t noted);
std::string written_before_sql(std::uint32_t transaction);

}  // namespace outrider
