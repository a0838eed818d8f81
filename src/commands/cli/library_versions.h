// The libraries that this process has loaded, for --version.
#pragma once

#include <string>

namespace outrider {

/// Returns one line per library: its name, a space, and the version that it reports.
std::string library_versions();

}  // namespace outrider
