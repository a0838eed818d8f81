// The libraries that this process has loaded, for --version.
#pragma once

#include <string>

namespace outrider {

/// One line for each: its name, a blank, and the version that it reports itself.
std::string library_versions();

}  // namespace outrider
