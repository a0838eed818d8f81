// The checks of `outrider doctor` for SQS.
//
// They store nothing: the permission to send is tested with an empty batch. They block, and stop at
// the first request without a response.
#pragma once

#include <vector>

#include "sinks/driver/sink_doctor.h"

namespace outrider {

std::vector<Check> list_sqs_checks();
std::vector<Check> run_sqs_checks(const SinkQuestion& question);

}  // namespace outrider
