// Any text as a notice's message and detail: a position that is found stands in that text.
#include "postgres/client/snapshot_notices.h"

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string>

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string text(data, data + size);
  for (const char* function :
       {"CreateDecodingContext", "SnapBuildFindSnapshot", "SnapBuildRestore"}) {
    outrider::SnapshotNotices notices;
    notices.take(function, text, text);
    const bool has_position = notices.has_begun() || notices.consistent_point().is_valid();
    if (has_position && text.find('/') == std::string::npos) std::abort();
    if (has_position && notices.is_building()) std::abort();
  }
  return 0;
}
