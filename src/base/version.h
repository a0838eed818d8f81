// The version of this build, from cmake/version.cmake. Users must link the target outrider_version.
#pragma once

namespace outrider {

extern const char* const kVersion;

}  // namespace outrider
