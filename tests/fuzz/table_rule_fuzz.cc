// Any entry of outbox.tables is refused or applied, and never matches a system catalog by pattern.
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/check.h"
#include "core/route/table_rule.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  outrider::OutboxConfig outbox;
  outbox.tables = {std::string(data, data + size)};
  if (const auto rule = outrider::TableRule::create(outbox); rule && rule->has_patterns()) {
    (void)rule->matches({"tenant_a", "outbox"});
    OUTRIDER_CHECK(!rule->matches({"pg_catalog", "pg_class"}), "a pattern escaped its group");
  }
  return 0;
}
