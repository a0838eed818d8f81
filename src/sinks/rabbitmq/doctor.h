// The checks of `outrider doctor` for RabbitMQ.
//
// They log in at every host, and test exchanges with a publish that is rolled back, so no queue
// receives a message. Each step blocks the calling thread for at most ten seconds.
#pragma once

#include <vector>

#include "sinks/driver/sink_doctor.h"

namespace outrider {

std::vector<Check> list_rabbitmq_checks();
std::vector<Check> run_rabbitmq_checks(const SinkQuestion& question);

}  // namespace outrider
