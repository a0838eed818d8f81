// Which outbox tables a connector captures, as names.
//
// Debezium takes patterns over "schema.table", in any case, so the database is asked through the
// request. Without an answer, plain names are taken as written. Every other captured table is named
// in a notice. Errors: `configuration`; for patterns also those of the database.
#pragma once

#include <vector>

#include "debezium/import/import_draft.h"

namespace outrider {

/// Empty if the events are logical messages only. `dsn` is the connection to ask by.
Result<std::vector<QualifiedName>> import_tables(ImportDraft& draft, const ImportRequest& request,
                                                 const SecretText& dsn);

}  // namespace outrider
