// Converts a connector's table lists and its router's predicate to entries of outbox.tables.
//
// The entries are regular expressions, case-insensitive like Debezium's lists. Pure. Errors:
// `configuration`, for an expression that cannot be converted.
#pragma once

#include <string>
#include <vector>

#include "formats/debezium/import/import_draft.h"

namespace outrider {

struct TableEntries {
  std::vector<std::string> tables;
  std::vector<std::string> exclude_tables;
};

/// Returns outbox.tables entries for the tables that the connector passes to its Outbox Event
/// Router and that match `included` (empty: all tables).
Result<TableEntries> table_entries(const ImportDraft& draft,
                                   const std::vector<std::string>& included);

}  // namespace outrider
