// The Transport to RabbitMQ, with one connection at a time to the first host that answers.
//
// It runs on the event loop and never blocks it, because it connects on a detached thread. drive()
// returns a `configuration` error if all hosts failed and at least one failure was due to the
// settings. A permission error may mean an expired token, so it is reported only after a recent
// login with the current credentials. At most 1 MiB plus one message waits to be written.
#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "base/loop/event_loop.h"
#include "config/config.h"
#include "sinks/keyed/transport.h"
#include "sinks/rabbitmq/rabbit_access.h"

namespace outrider {

/// Creates the transport, which connects at its first drive(). `pipeline` must outlive it.
Result<std::unique_ptr<Transport>> make_rabbitmq_transport(
    EventLoop& loop, const PipelineConfig& pipeline, RabbitSecrets resolve,
    std::function<void(LogLevel, std::string_view)> log);

/// Validates the settings without connecting. Unresolvable secrets are left to the caller to
/// report.
Result<> check_rabbitmq_settings(const PipelineConfig& pipeline, const RabbitSecrets& resolve);

}  // namespace outrider
