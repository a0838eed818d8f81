// Any text as a stored catalog checkpoint and as a snapshot: never a crash, and a checkpoint that
// was read is written so that it reads the same.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "postgres/catalog/catalog_gate.h"
#include "postgres/catalog/catalog_state.h"
#include "postgres/gaps/stored_gaps.h"
#include "postgres/receipts/receipt_definition.h"
#include "postgres/receipts/verified_point.h"
#include "postgres/snapshot/snapshot_matches.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using outrider::CatalogState;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  if (const CatalogState state = CatalogState::decode(text); !state.identity.empty()) {
    OUTRIDER_CHECK(CatalogState::decode(state.encode()) == state, "a state survives a round trip");
    (void)(state.checkpoint && has_trace(state.checkpoint->traces, outrider::TraceKind::rewrite));
  }
  const auto gaps = outrider::StoredGaps::decode(text);
  OUTRIDER_CHECK(outrider::StoredGaps::decode(gaps.encode()) == gaps, "gaps survive a round trip");
  if (const auto definition = outrider::ReceiptDefinition::decode(text)) {
    const std::string stored = definition->encode();
    OUTRIDER_CHECK(outrider::ReceiptDefinition::decode(stored).value().encode() == stored,
                   "the definition of receipts survives a round trip");
    (void)(definition->hash_sql() + definition->selected_sql());
  }
  if (const auto point = outrider::VerifiedPoint::decode(text)) {
    const std::string stored = point->encode();
    OUTRIDER_CHECK(outrider::VerifiedPoint::decode(stored).value().encode() == stored,
                   "a verified point survives a round trip");
  }
  outrider::GapBook book;
  book.adopt(text);
  book.open({});
  if (const auto snapshot = outrider::XidSnapshot::parse(text)) {
    OUTRIDER_CHECK(!snapshot->sees(snapshot->xmax), "a snapshot does not see its xmax");
  }
  if (auto progress = outrider::decode_snapshot(text)) {
    std::vector<outrider::TableMatch> found = {{{"a", "outbox"}, 1}, {{"b", "outbox"}, 2}};
    (void)outrider::plan_matches(*progress, found, true);
  }
  return 0;
}
