// The check of the commands that erase a checkpoint or receipts: would unsent events be forgotten?
//
// Such a command keeps them in an open gap if it can. Otherwise it refuses, unless the operator
// gives the events up. Blocks; errors are those of the session, or the refusal.
#pragma once

#include <vector>

#include "commands/shared/losses/damage.h"
#include "service/pipeline/advised_commands.h"

namespace outrider {

/// Each names events of which no record would remain. Its hint says how to save them.
using Losses = std::vector<Error>;

/// Whether `teardown` has noted in this checkpoint that its slot is gone on purpose.
bool is_torn_down(const std::optional<StoredPosition>& checkpoint);

void add_open_gaps(Losses& losses, const std::vector<Gap>& gaps);
/// Adds the rows that have no receipt, if the slot cannot bring them any more.
Result<> add_skipped_rows(Losses& losses, SqlSession& session, const Damage& damage);
/// The same for rows that may have left the outbox, and so cannot be counted.
Result<> add_departed_rows(Losses& losses, SqlSession& session, const Damage& damage);
/// Adds the events of a lost slot that no receipt could tell of, so that any number may be unsent.
void add_untold_events(Losses& losses, const Damage& damage, const PipelineConfig& pipeline);
void add_unfinished_snapshot(Losses& losses, const Damage& damage, const AdvisedCommands& advice);

/// Fails if there is a loss, or prints each one if they are accepted.
Result<> refuse_losses(const Losses& losses, bool are_accepted);
/// Prints each loss as a warning, and then what has become of them.
void warn_of_losses(const Losses& losses, const char* outcome);

}  // namespace outrider
