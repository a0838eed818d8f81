// The version of this build, as cmake/version.cmake derives it. Link outrider_version.
#pragma once

namespace outrider {

extern const char* const kVersion;

}  // namespace outrider
