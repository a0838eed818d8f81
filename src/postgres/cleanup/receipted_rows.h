// Defines which outbox rows the clean-up may delete.
//
// A row needs a receipt or polling's mark from each of the table's readers that selects it. Nothing
// is inferred from positions or times. Pure: the functions build SQL about the row `o`.
#pragma once

#include <string>

#include "postgres/cleanup/cleanup_facts.h"

namespace outrider {

/// `rows` is what follows FROM, with the alias `o` and a WHERE clause. Returns the same, joined
/// with the receipts of those that satisfy `judged`. The statement needs kJoinSettings.
/// `in_backfill`: the rows fit in the server's memory, and their seconds have far more receipts.
std::string with_receipts_sql(const CleanupTable& table, const std::string& rows,
                              const std::string& judged, bool in_backfill = false);

/// The condition that such a row may go. Its table is part of `leaf`.
std::string sent_by_all_sql(const CleanupTable& table, const CleanupLeaf& leaf);
/// Is false for a row that certainly has to stay, and needs no join with the receipts.
std::string may_be_sent_sql(const CleanupTable& table);

/// The time column of the first reader with receipts, which note_cleaned_sql() reads.
std::string receipts_time_sql(const CleanupTable& table);
/// Records that the rows of `rows`, a FROM item with the alias `o`, went by the clean-up.
std::string note_cleaned_sql(const CleanupTable& table, const std::string& rows);

}  // namespace outrider
