// The checks of `outrider doctor` for SQS.
//
// read_sqs() blocks while it queries the broker, and stores any errors in its result. The checks
// themselves do no I/O.
#pragma once

#include <span>

#include "outrider/sinks/driver/sink_doctor.h"
#include "sinks/sqs/sqs_probe.h"

namespace outrider {

struct SqsDoctorInput {
  PipelineConfig pipeline;
  SqsFacts sqs;
};

using SqsCheck = SinkCheck<SqsDoctorInput>;

SqsDoctorInput read_sqs(const SinkQuestion& question);
std::span<const SqsCheck> sqs_checks();

}  // namespace outrider
