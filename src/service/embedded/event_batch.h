// Makes a batch of the public API from one that the queue has lent.
#pragma once

#include <memory>

#include "outrider/event_batch.h"
#include "sinks/handler/handler_queue.h"

namespace outrider {

EventBatch event_batch_of(std::shared_ptr<HandlerQueue> queue, HandlerQueue::Loan loan);

}  // namespace outrider
