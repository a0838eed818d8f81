// Prints the version, the build id and a backtrace to standard error when the process crashes.
//
// The report holds only code addresses and names, so it cannot show a payload or a secret. The
// process still dies by its signal. A build with a sanitizer leaves crashes to the sanitizer.
#pragma once

namespace outrider {

/// Call it once, from the main thread. `version` must live as long as the process.
void report_crashes(const char* version);

}  // namespace outrider
