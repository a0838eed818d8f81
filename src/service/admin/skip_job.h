// The command `skip`, and the part of the status that names the event which it would skip.
//
// The job answers once the event's dead letter is durable. The relay carries the skip out even if
// the client leaves. Thread: loop. The relay and the server outlive the job.
#pragma once

#include <memory>

#include "core/relay/relay.h"
#include "service/admin/letter_jobs.h"

namespace outrider {

/// Errors: an unknown argument, and those of Relay::skip().
Result<std::unique_ptr<LetterJob>> make_skip_job(ControlServer& server,
                                                 const ControlRequest& request, Relay& relay,
                                                 Now now);

/// Appends the member `stuck_event`. `relay` is null if the pipeline does not run.
void append_stuck_event(JsonWriter& json, const Relay* relay, Now now);

}  // namespace outrider
