// What the receipts on a new server tell of the unsent rows, and the SQL that makes them its own.
// Blocks.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "core/ports/position.h"
#include "postgres/client/sql_session.h"
#include "postgres/receipts/receipt_registry.h"

namespace outrider {

struct AdoptedReceipts {
  bool is_installed = false;
  std::string system_id;  ///< Of the server on which they were written.
  Lsn position;
  /// Why they do not tell which rows are unsent, as a clause; empty if they do.
  std::string defect;
  std::string purged_table;  ///< One whose sent rows somebody has deleted.
  std::int64_t unsent_rows = 0;
  /// Those of them that may be delivered, as far as a checkpoint beyond the receipts tells.
  std::int64_t delivered_rows = 0;
  std::map<std::string, std::string> unsent_sql;  ///< By the table, a condition for those rows.

  /// More is missing than the last write, as when the receipts were copied but not replicated.
  bool are_far_behind() const { return delivered_rows > kLastWriteRows; }
  static constexpr std::int64_t kLastWriteRows = 100;
};

/// If the receipts have a defect, the rows from `since` on are counted instead.
Result<AdoptedReceipts> read_adopted_receipts(SqlSession& session, const PipelineConfig& pipeline,
                                              const std::vector<CandidateTable>& tables,
                                              const std::optional<StoredPosition>& checkpoint,
                                              std::optional<Second> since);

/// Begins the receipts anew, with all rows from `since` on as unsent. Ends with a semicolon.
std::string receipts_since_sql(const PipelineConfig& pipeline,
                               const std::vector<CandidateTable>& tables, Second since);

/// Afterwards a slot that was made on this server is beyond the position, and so has a gap.
std::string adopt_receipts_sql(const SlotIdentity& here);

}  // namespace outrider
