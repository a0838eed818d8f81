// The control command `trace` finds the events of one id or key, with one job for each pipeline.
//
// A job reads the dead letters, the outbox tables if asked, the discards, and last the recent
// events, which are thus the freshest. A store that cannot be read is a gap in the answer, not an
// error. No answer or error holds a key, a payload or a dead letter's message. Thread: loop.
#pragma once

#include <memory>

#include "service/admin/letter_jobs.h"

namespace outrider {

struct TraceRequest;

/// `table_search` remembers the one request that may search the tables. Errors: `configuration`
/// for an argument that is unknown or malformed.
Result<std::shared_ptr<TraceRequest>> trace_request_of(const ControlArguments& arguments,
                                                       std::weak_ptr<TraceRequest>& table_search);

/// The last of a request's jobs to finish sends the answer.
std::unique_ptr<LetterJob> make_trace_job(ControlServer& server, std::uint64_t session,
                                          ControlTarget& target,
                                          std::shared_ptr<TraceRequest> request, Now now);

}  // namespace outrider
