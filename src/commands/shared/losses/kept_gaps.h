// The gaps of a forgotten checkpoint or of a repair, until a relay has them in its own checkpoint.
//
// They wait as a note beside the receipts, which also keep their rows from the clean-up. A pipeline
// without receipts gets a checkpoint at the slot's position that holds nothing else. Blocks; errors
// are those of the session and of the checkpoint's place.
#pragma once

#include <string>
#include <vector>

#include "commands/shared/losses/damage.h"
#include "sinks/driver/checkpoint_place.h"

namespace outrider {

/// Reads the note. Without receipts there is none.
Result<std::vector<Gap>> read_kept_gaps(SqlSession& session, const std::string& slot);
/// Replaces the note. Returns false if the pipeline has no receipts that this role may write.
Result<bool> keep_gaps_with_receipts(SqlSession& session, const std::string& slot,
                                     const std::vector<Gap>& gaps);
/// Replaces the checkpoint. Returns false if there is no usable slot whose position it could take.
Result<bool> keep_gaps_in_checkpoint(SqlSession& session, const PipelineConfig& pipeline,
                                     CheckpointPlace& place, const std::vector<Gap>& gaps);

/// The possible gap for `damage.slot_loss`, up to the server's present time.
Result<Gap> gap_of_lost_slot(SqlSession& session, const Damage& damage, bool rows_may_be_gone);

}  // namespace outrider
