// The part of `outrider init` that handles tables matching a pattern in outbox.tables.
//
// Init does not create such tables. It grants privileges on those that exist (init_grants.h), and
// prints the SQL that a tenant's migration must run for later ones. Pure.
#pragma once

#include <string>

#include "config/config.h"
#include "core/route/table_rule.h"
#include "postgres/schema/init_sql.h"

namespace outrider {

/// Returns the SQL that a migration must run for a new tenant's outbox table, with `prefix` before
/// each line. It is empty if outbox.tables has no pattern.
std::string tenant_migration_text(std::string_view prefix, const PipelineConfig& pipeline,
                                  const InitOptions& options);

}  // namespace outrider
