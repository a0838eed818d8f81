// Tells the libraries where this host keeps certificates, plugins and configuration. The bundled
// libraries were built elsewhere and do not know the distribution's paths.
#pragma once

namespace outrider {

/// Sets the libraries' path variables that the environment lacks. Call it before starting any
/// thread.
void set_library_defaults();

}  // namespace outrider
