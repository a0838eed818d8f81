// Finds the events that a teardown would take away from a pipeline that could still send them.
//
// The slot is read ahead without being moved, so this also sees logical messages and rows that were
// deleted at once. Blocks; a slot that cannot be read counts as one with events.
#pragma once

#include <vector>

#include "commands/shared/losses/loss_check.h"
#include "postgres/preflight/server_facts.h"

namespace outrider {

/// Adds the events of the slot that were committed after `delivered`.
Result<> add_waiting_events(Losses& losses, SqlSession& session, const PipelineConfig& pipeline,
                            const SlotFacts& slot, Lsn delivered, const AdvisedCommands& advice);

/// Adds the rows of these tables that polling has not marked as sent.
Result<> add_unmarked_rows(Losses& losses, SqlSession& session, const PipelineConfig& pipeline,
                           const std::vector<QualifiedName>& tables, const AdvisedCommands& advice);

}  // namespace outrider
