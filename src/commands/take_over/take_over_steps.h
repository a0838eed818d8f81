// The steps of `outrider take-over` that modify the slot or the publication.
//
// The process may be killed at any point: every step is idempotent, and the slot or its copy always
// retains the WAL that the connector has not confirmed. Blocks while waiting for the connector.
#pragma once

#include "commands/take_over/take_over_session.h"

namespace outrider {

/// Carries out the take-over plan. With --prepare, it returns as soon as the connector may be
/// stopped.
Result<> run_take_over(TakeOverSession& session, const TakeOverPlan& plan);

}  // namespace outrider
