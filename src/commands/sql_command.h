// `outrider sql`: list the files of sql/, or print one, from the copies in the binary.
//
// Connects to nothing. The only error is an unknown name.
#pragma once

#include <string>

#include "outrider/base/result.h"

namespace outrider {

/// An empty name lists them.
Result<> sql_command(const std::string& name);

}  // namespace outrider
