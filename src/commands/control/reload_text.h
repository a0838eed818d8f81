// Formats a reload's result, and the configuration file's state in `outrider status`, for display.
//
// Pure functions of the relay's JSON (docs/reference/control-protocol.md).
#pragma once

#include <string>

#include "base/json.h"

namespace outrider {

std::string reload_text(const JsonDom& result);

/// Describes how the configuration file differs from the running settings; empty if they match or
/// the file's state is unknown.
std::string config_file_text(const JsonDom& file);

}  // namespace outrider
