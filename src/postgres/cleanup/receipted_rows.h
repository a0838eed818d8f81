// Defines which outbox rows the clean-up may delete where pipelines keep receipts.
//
// A row needs a receipt of every such pipeline that selects it. The rule of published_rows.h, which
// infers from positions, decides only what receipts cannot: for rows from before they began, for
// rows that none of these pipelines selects, and for readers without receipts. Pure.
#pragma once

#include <string>
#include <vector>

#include "config/config.h"
#include "postgres/cleanup/cleanup_facts.h"
#include "postgres/receipts/receipt_registry.h"
#include "postgres/receipts/table_patterns.h"

namespace outrider {

/// Sets CleanupTable::readers. `has_own`: the pipeline of `slot`, which cleans up, writes receipts.
void add_receipt_readers(CleanupFacts& facts, const std::vector<RegisteredTable>& registered,
                         const std::vector<SelectedTables>& others, const std::string& slot,
                         const CleanupConfig& cleanup, bool has_own);

/// `rows` is what follows FROM, with the alias `o` and a WHERE clause. Returns the same, joined
/// with the receipts of those that satisfy `judged`. The statement needs kJoinSettings.
/// `in_backfill`: the rows fit in the server's memory, and their seconds have far more receipts.
std::string with_receipts_sql(const CleanupTable& table, const std::string& rows,
                              const std::string& judged, bool in_backfill = false);

/// The condition that such a row may go. `inferred` is that of published_rows.h.
std::string receipted_sql(const CleanupTable& table, const std::string& inferred);

/// Records that the rows of `rows`, a FROM item with the alias `o`, went by the clean-up.
std::string note_cleaned_sql(const CleanupTable& table, const std::string& rows);

}  // namespace outrider
