// `outrider init --migration`: prints the schema of one database's pipelines as plain SQL.
//
// It connects only with --dsn, and then reads nothing into the text but the layout of the polled
// tables that exist. Blocks; errors are those of the configuration and the session.
#pragma once

#include <vector>

#include "commands/init/init_targets.h"
#include "postgres/schema/init_sql.h"

namespace outrider {

Result<> print_migration(const std::vector<InitTarget>& targets, const InitOptions& options,
                         const InitFlags& flags, std::vector<Error>& warnings);

}  // namespace outrider
