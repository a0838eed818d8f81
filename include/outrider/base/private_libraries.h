// The libraries that the packages carry in lib/outrider, in place of the distribution's.
#pragma once

#include <string>

namespace outrider {

/// The directory of the library that defines `symbol`, or empty unless it is a bundled library.
std::string private_library_directory(const char* symbol);

}  // namespace outrider
