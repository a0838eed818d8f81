// The statements of `outrider init` as a migration: one DO block for a migration tool.
//
// The block asks the catalog what is missing, so its text suits every environment and can be run
// again. It names no database and no slot. What belongs to the server, needs more than the rights
// of the database's owner or cannot run in a transaction is left to `outrider init --apply`. The
// steps are sealed against the tool (sealed_text.h), and ignore its session's settings. Pure.
#pragma once

#include <string>
#include <vector>

#include "postgres/schema/init_sql.h"

namespace outrider {

Result<std::string> migration_sql(const std::vector<InitStatement>& statements,
                                  const InitOptions& options);

}  // namespace outrider
