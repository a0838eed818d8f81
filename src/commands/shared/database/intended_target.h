// Checks that a command which changes a database is about to change the intended objects.
//
// Blocks. Errors are of kind `configuration`, or those of the session.
#pragma once

#include "base/result.h"
#include "config/config.h"
#include "postgres/client/sql_session.h"
#include "postgres/preflight/server_facts.h"

namespace outrider {

/// Fails if the session is in a different database than the relay uses, or if a table's name was
/// typed without double quotes and so means a lower-case duplicate of an existing table.
Result<> check_intended_target(SqlSession& session, const PipelineConfig& pipeline,
                               const ServerFacts& facts);

}  // namespace outrider
