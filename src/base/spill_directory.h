// Chooses the directory for temporary files that may be too large to fit in memory.
#pragma once

#include <cstdlib>
#include <string>

namespace outrider {

/// Returns TMPDIR if set, or else /var/tmp, because /tmp is often held in memory.
inline std::string spill_directory() {
  const char* chosen = std::getenv("TMPDIR");
  return chosen != nullptr && *chosen != '\0' ? chosen : "/var/tmp";
}

}  // namespace outrider
