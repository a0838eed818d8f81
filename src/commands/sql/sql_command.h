// `outrider sql`: list the files of sql/, or print one, from the copies in the binary.
//
// Connects to nothing. The only error is an unknown name.
#pragma once

#include <string>

#include "base/result.h"

namespace outrider {

/// Prints the named file, or lists all files if `name` is empty.
Result<> sql_command(const std::string& name);

}  // namespace outrider
