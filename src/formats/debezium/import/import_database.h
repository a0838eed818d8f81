// The connection string that a connector's database.* keys make. Pure.
#pragma once

#include <string_view>

#include "formats/debezium/import/import_draft.h"

namespace outrider {

/// libpq's key=value form. Errors: `configuration`, a key without which there is no connection.
Result<NativeYaml::Secret> import_conninfo(const ImportDraft& draft);

/// Whether the table of keys has a row for this database.* key, which driver.* may stand for.
bool is_connection_key(std::string_view key);

}  // namespace outrider
