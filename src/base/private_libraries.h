// Locates the shared libraries that Outrider's packages bundle in lib/outrider.
#pragma once

#include <string>

namespace outrider {

/// The directory of the library that defines `symbol`, or empty unless it is a bundled library.
std::string private_library_directory(const char* symbol);

}  // namespace outrider
