// The two questions that the relay answers from its memory of recent events.
//
// The control socket and HTTP ask them with the same arguments. Each is answered at once and leaves
// no state behind: a reader of the tail keeps its own cursor, so a slow one costs the relay
// nothing. Thread: loop. Errors: `configuration` for an argument that is unknown or malformed.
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

/// The most events in one answer, which bounds the time that it takes from the loop.
inline constexpr std::size_t kAnswerEventsMax = 1'000;

/// Writes one object: what the pipeline remembers of `id`, and what holds up unread events.
void append_pipeline_trace(JsonWriter& json, const SupervisedPipeline& supervised,
                           std::string_view id);

/// {"pipelines": […]} for the argument `id`.
Result<std::string> trace_json(const std::vector<const ControlTarget*>& targets,
                               const ControlArguments& arguments);

/// {"events": […], "cursor", "missed", "process"}: the settled events behind the cursor `after`,
/// or else the `last` ones. `pipeline`, `id`, `type`, `table`, `topic` and `state` filter them.
Result<std::string> tail_json(const RecentEvents& events, const ControlArguments& arguments);

}  // namespace outrider
