// The questions on which `init` refuses a first set-up, because a wrong guess would lose events.
//
// Each is settled by one line of the configuration, which may stay there. Blocks, changes nothing,
// and waits for no lock. The refusal is of kind `configuration`, and its hint has the answers.
#pragma once

#include "commands/shared/database/existing_outbox.h"
#include "postgres/schema/init_sql.h"

namespace outrider {

/// Fails with the first question that the configuration leaves open.
Result<> ask_setup_questions(SqlSession& session, const PipelineConfig& pipeline,
                             const ServerFacts& facts, const InitOptions& options,
                             const InitRun& init);

}  // namespace outrider
