// Checks whether a pipeline could start against its database, by the rules of `outrider run`.
//
// A command that hands a pipeline to the WAL relay asks here before it changes anything. The checks
// are read-only and block, so they are for CLI commands only. They return the errors that `run`
// would get; `transient` means that `run` would wait, or that the database did not answer.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "config/config.h"
#include "postgres/client/sql_session.h"

namespace outrider {

/// Checks the server, role, slot, publication, tables, snapshot privileges, replication login,
/// clean-up and Outrider's own tables; with polling, only the outbox tables and the clean-up.
/// Returns warnings about the tables that match a pattern.
Result<std::vector<std::string>> check_start(const PipelineConfig& config);

/// The part of check_start() that a WAL relay finds out only once it holds the slot: whether it can
/// use the tables for dead letters, checkpoints and receipts. `session` is one of source.dsn.
Result<> check_own_tables(SqlSession& session, const PipelineConfig& config);

/// Fails if an existing outbox table lacks the time column or partitions that the clean-up needs.
Result<> check_cleanup_suits_tables(SqlSession& session, const PipelineConfig& config);

/// Checks the dead-letter table in dead_letters.dsn or source.dsn, if the pipeline needs one.
Result<> check_dead_letter_table(const PipelineConfig& config);

}  // namespace outrider
