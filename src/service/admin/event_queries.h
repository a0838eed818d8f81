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

#include "service/admin/event_answer.h"
#include "service/control/control_request.h"

namespace outrider {

class RecentEvents;
class SupervisedPipeline;

/// The maximum number of events in one reply, which bounds how long a query occupies the event
/// loop.
inline constexpr std::size_t kAnswerEventsMax = 1'000;

/// Returns the facts of the recent events with this `id`, or else with this `key`. The retries of a
/// key's dead letters go to `retries`, since their place among the others is not their rows'.
FoundEvents recent_events(const SupervisedPipeline& supervised, const std::string& id,
                          const std::string& key, FoundEvents* retries = nullptr);

/// Adds what the relay knows to rows from KeyRows. Pass `all_recent` if they will be merged with
/// all recent events of their key: a new row that is not among those has then not been read.
void add_progress(const SupervisedPipeline& supervised, bool all_recent,
                  std::vector<EventAnswer>& rows);

/// Judges the events, and says of those that are delayed why, and behind which event.
void judge_events(const SupervisedPipeline& supervised, std::vector<EventAnswer>& events);

/// Returns one pipeline's part of a `trace` reply: the events, and why it delays newer ones.
std::string pipeline_trace_json(const SupervisedPipeline& supervised, const FoundEvents& found);

/// Returns {"events": […], "cursor", "missed", "process"} with the events that the relay has
/// finished since the cursor `after`, or without a cursor the newest `last` events, each in its
/// latest state. The arguments `pipeline`, `id`, `key`, `type`, `table`, `topic` and `state` are
/// filters.
Result<std::string> tail_json(const RecentEvents& events, const ControlArguments& arguments);

}  // namespace outrider
