// The checks of `outrider doctor` for a webhook.
//
// They connect to the endpoint and fetch a token, and post an event only on request. They block.
#pragma once

#include <vector>

#include "sinks/driver/sink_doctor.h"

namespace outrider {

std::vector<Check> list_webhook_checks();
std::vector<Check> run_webhook_checks(const SinkQuestion& question);

}  // namespace outrider
