// Whether `outrider init` makes a failover slot unasked, and what it says about such a slot.
//
// Blocks on the administrator's session, and changes nothing.
#pragma once

#include <string>

#include "base/result.h"
#include "config/config.h"
#include "postgres/client/sql_session.h"
#include "postgres/preflight/server_facts.h"
#include "postgres/schema/init_sql.h"

namespace outrider {

/// Whether the pipeline's missing slot should be a failover slot although no setting says so.
Result<bool> defaults_to_failover(SqlSession& session, const PipelineConfig& pipeline,
                                  const ServerFacts& facts);

/// What the servers need for a new failover slot, and whether the relay will wait for a standby.
/// Each line begins with `prefix`, which makes it a comment in a script.
std::string failover_advice(const char* prefix, SqlSession& session, const PipelineConfig& pipeline,
                            const InitOptions& options, const ServerFacts& facts);

}  // namespace outrider
