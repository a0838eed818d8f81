// RelayView: what a running relay knows about one event id or key in one pipeline.
//
// The data comes from the relay's control socket, so no database or broker login is needed.
// ask_about_event() blocks, and fails if no relay answers or the relay rejects the request.
#pragma once

#include <string>
#include <vector>

#include "service/admin/event_answer.h"
#include "service/control/control_request.h"

namespace outrider::trace {

struct RelayView : FoundEvents {
  std::string pipeline;
  std::string cause;   ///< Why the pipeline is not ready; empty if it is ready.
  std::string behind;  ///< The id of the oldest event that the pipeline has not finished.
  /// The time (RFC 3339) since which the relay remembers every event that it has read.
  std::string complete_since;
  bool standby = false;
  bool broker_works = false;
  bool in_snapshot = false;
};

/// Sends the command `trace`, and adds the dead letters' messages, which its answer leaves out.
Result<std::vector<RelayView>> ask_about_event(const std::string& socket,
                                               const ControlArguments& arguments);

}  // namespace outrider::trace
