// The public RelayStatus, read from the JSON that `outrider status` gets.
//
// Nothing is judged here, so the two cannot disagree. Pure. Thread: any.
#pragma once

#include <string>

#include "outrider/embedded.h"

namespace outrider {

RelayStatus relay_status_of(std::string json);

}  // namespace outrider
