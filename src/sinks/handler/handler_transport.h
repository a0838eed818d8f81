// The Transport of the handler sink, which offers batches to the service's threads.
//
// It turns their answers into outcomes, and reports a handler that hangs or is missing. It never
// gives up on a batch by itself, since a handler cannot be cancelled. Thread: loop.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "base/loop/event_loop.h"
#include "config/config.h"
#include "sinks/handler/handler_queue.h"
#include "sinks/keyed/transport.h"

namespace outrider {

/// The loop and the queue must outlive the transport.
Result<std::unique_ptr<Transport>> make_handler_transport(
    EventLoop& loop, HandlerQueue& queue, const std::string& pipeline, const HandlerConfig& config,
    std::function<void(LogLevel, std::string_view)> log);

}  // namespace outrider
