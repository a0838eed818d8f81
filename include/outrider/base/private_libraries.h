// The libraries that the packages carry in lib/outrider, in place of the distribution's.
#pragma once

#include <string>

namespace outrider {

/// The directory of the loaded library that defines `symbol`, if that is one of them; else empty.
std::string private_library_directory(const char* symbol);

}  // namespace outrider
