// The questions on which `init` refuses a first set-up, because a wrong guess would lose events.
//
// Each is settled by one line of the configuration, which may stay there. Blocks, and waits for no
// lock. The refusal is of kind `configuration`, and its hint has the answers.
#pragma once

#include "commands/shared/database/existing_outbox.h"
#include "postgres/schema/init_sql.h"

namespace outrider {

/// Fails with the first question that the configuration leaves open.
Result<> ask_setup_questions(SqlSession& session, const PipelineConfig& pipeline,
                             const ServerFacts& facts, const InitOptions& options,
                             const InitRun& init);

/// For a pipeline that exists: asks only if this run would add outrider.emit_message().
Result<> ask_about_added_messages(SqlSession& session, const PipelineConfig& pipeline,
                                  const ServerFacts& facts, const InitOptions& options,
                                  const InitRun& init);

/// For a run that would add that function, and cannot look at the database.
Result<> ask_about_messages_by_file(const PipelineConfig& pipeline, const InitRun& init);

/// The last step of a first set-up, since a slot misses the rows that commit during its creation.
/// If it refuses a slot that this run has made, it drops it: only a new one gets a snapshot.
Result<> ask_about_rows_before_new_slot(SqlSession& session, const PipelineConfig& pipeline,
                                        const InitRun& init, bool has_made_it);

}  // namespace outrider
