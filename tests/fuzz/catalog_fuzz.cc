// Any text as a stored catalog checkpoint and as a snapshot: never a crash, and a checkpoint that
// was read is written so that it reads the same.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "outrider/base/check.h"
#include "postgres/catalog/catalog_checkpoint.h"
#include "postgres/catalog/catalog_gate.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using outrider::CatalogCheckpoint;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  if (const auto checkpoint = CatalogCheckpoint::parse(text)) {
    OUTRIDER_CHECK(CatalogCheckpoint::parse(checkpoint->to_string()) == checkpoint,
                   "a checkpoint survives a round trip");
    (void)outrider::has_trace(checkpoint->traces, outrider::TraceKind::rewrite);
  }
  if (const auto snapshot = outrider::XidSnapshot::parse(text)) {
    OUTRIDER_CHECK(!snapshot->sees(snapshot->xmax), "a snapshot does not see its xmax");
  }
  return 0;
}
