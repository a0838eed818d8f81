// RepublishJob: the command `outrider republish`, carried out a piece a turn.
//
// Ends with its client: what was sent until then is sent. Thread: loop. Target and server outlive
// it. Errors: told to the client.
#pragma once

#include <cstdint>
#include <memory>

#include "service/admin/letter_jobs.h"
#include "service/control/control_request.h"
#include "service/control/control_server.h"
#include "service/pipeline/republish.h"

namespace outrider {

/// Errors: `configuration` for an argument that is unknown, or if no row is named.
Result<RepublishOrder> republish_order_of(const ControlArguments& arguments);

std::unique_ptr<LetterJob> make_republish_job(ControlServer& server, std::uint64_t session,
                                              std::unique_ptr<Republish> republish, bool dry_run,
                                              Now now);

}  // namespace outrider
