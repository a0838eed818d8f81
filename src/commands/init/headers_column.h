// Decides whether a pipeline should send the column `headers`, which `init` gives a new table.
//
// A file that `init` writes then names the column, and for any other file `init` advises that. The
// column is made either way, since applications write it. Pure.
#pragma once

#include "postgres/preflight/server_facts.h"
#include "postgres/schema/init_sql.h"

namespace outrider {

/// True if the configuration should take record headers from the column `headers`: every
/// outbox table has that jsonb column or will be created with it, and no other option uses it.
bool can_map_headers(const PipelineConfig& pipeline, const ServerFacts& facts,
                     const HelperNames& helpers);

}  // namespace outrider
