// What a handler's answer, or the lack of one, means to the sink and to an operator.
//
// An exception's text may quote the payload, so only a dead letter gets it. Pure.
#pragma once

#include <cstdint>
#include <vector>

#include "sinks/handler/handler_queue.h"
#include "sinks/keyed/transport.h"

namespace outrider {

SendOutcome handler_outcome(std::uint64_t ticket, const HandlerAnswer& answer);
/// The outcome for a batch with an event that handler.reject_ids lists.
SendOutcome listed_event_outcome(std::uint64_t ticket);

Error hung_handler_error(const std::vector<MessagePtr>& batch);
Error missing_handler_error();

}  // namespace outrider
