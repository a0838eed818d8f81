// Looks for events in the outbox tables, the dead letters, the discards and Kafka, reusing the code
// of `outrider verify`.
//
// No relay has to run. The stores are read in the order in which an event passes through them, so
// an event that moves meanwhile is not missed. The call blocks, and fails if the tables cannot be
// read or the search is interrupted. If only Kafka cannot be read, the answer says so.
#pragma once

#include <vector>

#include "commands/shared/terminal/activity.h"
#include "commands/trace/relay_view.h"
#include "commands/trace/trace_command.h"
#include "config/config.h"

namespace outrider::trace {

/// Returns what the outbox tables, dead letters and Kafka hold for these ids, and the dead letters
/// of `flags.key`. `relay` is null if no active relay has answered.
Result<std::vector<EventAnswer>> search_stores(const PipelineConfig& config,
                                               const TraceFlags& flags,
                                               const std::vector<std::string>& ids,
                                               const RelayView* relay, verify::Activity& activity);

}  // namespace outrider::trace
