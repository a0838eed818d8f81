// The Transport that posts events to an HTTP endpoint, over several kept connections.
//
// It sends nothing but events. While there are none, it only opens a connection now and then, to
// know whether the endpoint is there. Thread: loop; construction neither connects nor blocks.
#pragma once

#include <memory>

#include "base/loop/event_loop.h"
#include "sinks/keyed/transport.h"
#include "sinks/webhook/webhook_access.h"

namespace outrider {

Result<std::unique_ptr<Transport>> make_webhook_transport(EventLoop& loop,
                                                          const WebhookConfig& config,
                                                          WebhookSecrets resolve);

}  // namespace outrider
