// The checks of `outrider doctor` for NATS.
//
// They connect to each server and read the settings of streams, but publish no event. They block.
#pragma once

#include <vector>

#include "sinks/driver/sink_doctor.h"

namespace outrider {

std::vector<Check> list_nats_checks();
std::vector<Check> run_nats_checks(const SinkQuestion& question);

}  // namespace outrider
