// The connection string that a connector's database.* keys make. Pure.
#pragma once

#include "debezium/import/import_draft.h"

namespace outrider {

/// libpq's key=value form. Errors: `configuration`, a key without which there is no connection.
Result<NativeYaml::Secret> import_conninfo(const ImportDraft& draft);

}  // namespace outrider
