// Decides whether a pipeline needs outbox.columns.headers to send a column `headers`.
//
// That concerns a table of the user's own, since the column of init's table is sent by default. A
// file that `init` writes then names the column, and for any other file `init` advises that. Pure.
#pragma once

#include "core/route/default_headers.h"
#include "postgres/preflight/server_facts.h"

namespace outrider {

/// True if every outbox table has that jsonb column, no option uses it, and one is not sent.
bool should_map_headers(const PipelineConfig& pipeline, const ServerFacts& facts);

}  // namespace outrider
