// The checks of `outrider doctor` for RabbitMQ.
//
// read_rabbitmq() blocks while it queries the broker, and stores any errors in its result. The
// checks themselves do no I/O.
#pragma once

#include <span>

#include "outrider/sinks/driver/sink_doctor.h"
#include "sinks/rabbitmq/rabbit_probe.h"

namespace outrider {

struct RabbitDoctorInput {
  PipelineConfig pipeline;
  RabbitFacts rabbitmq;
};

using RabbitCheck = SinkCheck<RabbitDoctorInput>;

RabbitDoctorInput read_rabbitmq(const SinkQuestion& question);
std::span<const RabbitCheck> rabbitmq_checks();

}  // namespace outrider
