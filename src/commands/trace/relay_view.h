// RelayView: what a running relay knows about one event id in one pipeline.
//
// The data comes from the relay's control socket, so no database or broker login is needed.
// ask_about_event() blocks, and fails if no relay answers or the relay rejects the request.
#pragma once

#include <string>
#include <vector>

#include "admin/event_answer.h"
#include "outrider/base/clock.h"
#include "outrider/base/result.h"

namespace outrider::trace {

struct RelayView {
  std::string pipeline;
  std::vector<EventAnswer> events;
  std::string cause;   ///< Why the pipeline is not ready; empty if it is ready.
  std::string behind;  ///< The id of the oldest event that the pipeline has not finished.
  /// The time (RFC 3339) since which the relay remembers every event that it has read.
  std::string complete_since;
  std::string letter_topic;
  bool standby = false;
  bool broker_works = false;
  bool in_snapshot = false;
};

/// Asks the running relay about event `id` in `pipeline`, or in all pipelines if that is empty. The
/// result omits dead letters that cannot be read by `deadline`.
Result<std::vector<RelayView>> ask_about_event(const std::string& socket,
                                               const std::string& pipeline, const std::string& id,
                                               MonoTime deadline);

/// Fills in `answer` to say that the event is a dead letter. A dead letter stored in a table has a
/// serial number; one stored in the Kafka topic `letter_topic` has none.
void set_dead_letter(EventAnswer& answer, const std::string& reason, const std::string& error,
                     const std::string& letter_topic);

}  // namespace outrider::trace
