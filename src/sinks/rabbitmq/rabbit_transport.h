// The Transport to RabbitMQ: one connection at a time, to the first of the hosts that answers.
//
// Nothing blocks the loop: a connection is made on a thread that nobody waits for, and then never
// waited on. drive() fails, with `configuration`, when no host was reached and one of them refused
// the settings. A refused permission counts only once a recent login, with the present credentials,
// has met it. Thread: loop. Limit: 1 MiB of unwritten messages, and one more message.
#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "outrider/config/config.h"
#include "outrider/loop/event_loop.h"
#include "sinks/keyed/transport.h"
#include "sinks/rabbitmq/rabbit_access.h"

namespace outrider {

/// Connects at the first drive(). `pipeline` has to outlive it.
Result<std::unique_ptr<Transport>> make_rabbitmq_transport(
    EventLoop& loop, const PipelineConfig& pipeline, RabbitSecrets resolve,
    std::function<void(LogLevel, std::string_view)> log);

/// Without a connection. A secret that cannot be resolved is the caller's to report.
Result<> check_rabbitmq_settings(const PipelineConfig& pipeline, const RabbitSecrets& resolve);

}  // namespace outrider
