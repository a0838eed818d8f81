// The answers of `outrider gaps` as text for a terminal.
//
// The sentences about each gap are the relay's own. Pure.
#pragma once

#include <string>

#include "base/json.h"

namespace outrider {

std::string gap_list_text(const JsonDom& result);
std::string accepted_gaps_text(const JsonDom& result);

}  // namespace outrider
