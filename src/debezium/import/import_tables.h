// Which outbox tables a connector captures, as names.
//
// Debezium takes patterns over "schema.table", without case. Where they are plain names they are
// taken as such; else the database is asked, through the request. Errors: `configuration`, also
// when the database cannot be asked: then the tables have to be named.
#pragma once

#include <string>
#include <vector>

#include "debezium/import/import_draft.h"

namespace outrider {

/// In SQL syntax. `dsn` is the connection to ask by.
Result<std::vector<std::string>> import_tables(const ImportDraft& draft,
                                               const ImportRequest& request, const SecretText& dsn);

}  // namespace outrider
