// A connector's table lists and its router's predicate, as entries of outbox.tables.
//
// The entries are regular expressions, which match in either case as Debezium's lists do. Pure.
// Errors: `configuration`, for an expression that has no such form.
#pragma once

#include <string>
#include <vector>

#include "debezium/import/import_draft.h"

namespace outrider {

struct TableEntries {
  std::vector<std::string> tables;
  std::vector<std::string> exclude_tables;
};

/// What the router sees of the tables that match `included`, or of all tables if that is empty.
Result<TableEntries> table_entries(const ImportDraft& draft,
                                   const std::vector<std::string>& included);

}  // namespace outrider
