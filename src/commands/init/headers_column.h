// Decides about the column `headers` of a new outbox table: whether `init` makes it, and whether a
// file that `init` writes sends it.
//
// The two agree, so that no table gets a column whose values its pipeline would drop. Pure.
#pragma once

#include "commands/init/init_targets.h"
#include "postgres/preflight/server_facts.h"
#include "postgres/schema/init_sql.h"

namespace outrider {

/// True if the generated configuration should take record headers from the column `headers`: every
/// outbox table has that jsonb column or will be created with it, and no other option uses it.
bool can_map_headers(const PipelineConfig& pipeline, const ServerFacts& facts,
                     const HelperNames& helpers);

/// Whether a new table gets the column although its pipeline does not name it. That is so if the
/// file is yet to be written by hand, or if another pipeline sends the column of the same table.
bool offers_headers_column(const InitTarget& target, const InitFlags& flags);

}  // namespace outrider
