// Tells the libraries where this host keeps what they need: those in the packages were built
// elsewhere and know no distribution's paths.
#pragma once

namespace outrider {

/// Sets environment variables that are not set yet. Call it before the first thread is started.
void set_library_defaults();

}  // namespace outrider
