// Makes the slot that `repair --apply` finds missing or invalidated, before it searches any table.
//
// Events that leave no row are lost until there is a slot. As when a relay replaces one, the loss
// is stored first, so every later start still meets the gap, and none reads the slot ahead of the
// missed rows. Blocks.
#pragma once

#include <chrono>

#include "commands/shared/losses/damage.h"
#include "commands/shared/terminal/activity.h"

namespace outrider {

/// Returns false if the slot is in its place, or cannot be made this way. The repair's relay then
/// makes it, or says why it cannot. It keeps the checkpoint in `damage` up to date.
Result<bool> make_missing_slot(SqlSession& session, const PipelineConfig& config,
                               const SlotIdentity& here, Damage& damage, verify::Activity& activity,
                               std::chrono::seconds timeout);

}  // namespace outrider
