// Decides whether `init` is setting a pipeline up for the first time in a database.
//
// Only then may it ask questions, because deployments run it before each start, also after a lost
// slot or a restore. So it goes by what outlives both. A set-up that was interrupted is still
// the first, as its record says (unfinished_setup.h). Blocks; what cannot be read is no evidence.
#pragma once

#include "postgres/client/sql_session.h"
#include "postgres/preflight/server_facts.h"
#include "postgres/schema/init_sql.h"

namespace outrider {

/// `options` must have its plan for the receipts.
bool is_first_setup(SqlSession& session, const PipelineConfig& pipeline, const ServerFacts& facts,
                    const InitOptions& options);

bool is_unfinished_setup(SqlSession& session, const SourceConfig& source);

/// Belongs in the transaction that leaves the pipeline's first traces. Does nothing if the role
/// cannot write outrider.owners.
Result<> note_unfinished_setup(SqlSession& session, const SourceConfig& source);
Result<> note_finished_setup(SqlSession& session, const SourceConfig& source);

}  // namespace outrider
