// Which outbox tables a connector captures, as names and patterns.
//
// Debezium takes patterns over "schema.table", in any case. They stay patterns, so that a table
// that matches later is relayed. The database is asked through the request, to spell plain names
// and to exclude the captured tables that are no outbox, which a notice names. Without an answer,
// plain names are taken as written. Errors: `configuration`; for patterns also the database's.
#pragma once

#include <vector>

#include "formats/debezium/import/import_draft.h"
#include "formats/debezium/import/table_entries.h"

namespace outrider {

struct ImportedTables {
  TableEntries entries;                ///< Empty if the events are logical messages only.
  std::vector<QualifiedName> present;  ///< The outbox tables that are known now.
};

/// `dsn` is the connection to ask by.
Result<ImportedTables> import_tables(ImportDraft& draft, const ImportRequest& request,
                                     const SecretText& dsn);

}  // namespace outrider
