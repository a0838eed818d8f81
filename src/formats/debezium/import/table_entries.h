// Converts a connector's table lists and its router's predicate to entries of outbox.tables.
//
// The entries are regular expressions, case-insensitive like Debezium's lists. Pure. Errors:
// `configuration`, for an expression that cannot be converted.
#pragma once

#include <optional>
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

/// What the connector's settings alone show about the items of table.include.list.
struct ImpossibleItems {
  std::vector<Error> uncaptured;  ///< Why an item can never capture a table.
  std::optional<Error> refusal;   ///< Set if no item can bring a table to the router.
};

ImpossibleItems find_impossible_items(const ImportDraft& draft);

}  // namespace outrider
