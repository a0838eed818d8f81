// The Transport for NATS JetStream: it matches answers to messages, and moves between servers.
//
// Status 503 and silence mean either a stream without a leader or a subject without a stream, so
// the server is asked which. Thread: loop. Limits: nats.in_flight_max messages, and 8 MiB.
#pragma once

#include <memory>

#include "base/loop/event_loop.h"
#include "sinks/keyed/transport.h"

namespace outrider {

struct NatsConfig;

Result<std::unique_ptr<Transport>> make_nats_transport(EventLoop& loop, const NatsConfig& config);

}  // namespace outrider
