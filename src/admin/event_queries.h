// Answers `trace` and `tail` queries from the relay's in-memory list of recent events.
//
// The control socket and HTTP pass the same arguments. A query is answered at once and leaves no
// state behind: a `tail` client keeps its own cursor, so a slow client costs the relay nothing.
// Thread: loop. Errors: `configuration` for an argument that is unknown or malformed.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "admin/control_target.h"
#include "outrider/control/control_request.h"

namespace outrider {

class RecentEvents;
class SupervisedPipeline;

/// The maximum number of events in one reply, which bounds how long a query occupies the event
/// loop.
inline constexpr std::size_t kAnswerEventsMax = 1'000;

/// Writes one pipeline's part of a `trace` reply as a JSON object: its recent events with this
/// `id`, and the reason, if any, why the pipeline is delaying newer events.
void append_pipeline_trace(JsonWriter& json, const SupervisedPipeline& supervised,
                           std::string_view id);

/// Returns {"pipelines": […]} with what each pipeline knows of the event in the argument `id`.
Result<std::string> trace_json(const std::vector<const ControlTarget*>& targets,
                               const ControlArguments& arguments);

/// Returns {"events": […], "cursor", "missed", "process"} with the events that the relay has
/// finished since the cursor `after`, or without a cursor the newest `last` events. The arguments
/// `pipeline`, `id`, `type`, `table`, `topic` and `state` are filters.
Result<std::string> tail_json(const RecentEvents& events, const ControlArguments& arguments);

}  // namespace outrider
