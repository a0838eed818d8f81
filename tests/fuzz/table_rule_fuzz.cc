// Any entry of outbox.tables is refused or applied, and never matches a system catalog by pattern.
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/check.h"
#include "core/route/impossible_entries.h"
#include "core/route/table_rule.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  outrider::OutboxConfig outbox;
  outbox.tables = {std::string(data, data + size)};
  if (const auto rule = outrider::TableRule::create(outbox); rule && rule->has_patterns()) {
    const bool matches = rule->matches({"tenant_a", "outbox"});
    const auto cause = outrider::why_entry_cannot_match(outbox.tables.front(), outbox);
    // A pattern that exhausts the regex engine counts as a match of every name, also of this one.
    OUTRIDER_CHECK(!cause || !matches || rule->matches({"", ""}), "a possible entry was reported");
    OUTRIDER_CHECK(!rule->matches({"pg_catalog", "pg_class"}), "a pattern escaped its group");
  }
  return 0;
}
