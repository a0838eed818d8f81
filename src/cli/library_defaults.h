// Tells the libraries where this host keeps certificates, plugins and configuration. The bundled
// libraries were built elsewhere and do not know the distribution's paths.
#pragma once

namespace outrider {

/// Sets environment variables that are not set yet. Call it before the first thread is started.
void set_library_defaults();

}  // namespace outrider
