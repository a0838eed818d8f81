#include "core/route/default_headers.h"

#include <algorithm>
#include <string>
#include <vector>

#include "core/route/outbox_layout.h"

namespace outrider {

bool leaves_headers_to_default(const OutboxConfig& outbox, const RouteConfig& route) {
  const ColumnMapping& mapped = outbox.columns;
  if (route.router != RouterKind::native || mapped.names_headers || !mapped.headers.empty()) {
    return false;
  }
  std::vector<std::string> used = {mapped.id,           mapped.event_type,    mapped.aggregate_type,
                                   mapped.aggregate_id, mapped.payload,       mapped.timestamp,
                                   mapped.partition,    mapped.trace_context, route.by};
  for (const HeaderColumn& each : outbox.headers) used.push_back(each.column);
  for (const HeaderColumn& each : outbox.envelope) used.push_back(each.column);
  return std::ranges::none_of(used, [](const std::string& name) {
    const std::optional<ColumnPath> path = parse_column_path(name);
    return (path ? path->column : name) == kHeadersColumn;
  });
}

std::optional<std::size_t> find_own_headers_column(std::span<const Column> columns) {
  for (const char* name : {"created_at", "attempts", "processed_at"}) {
    if (!find_column(columns, name)) return std::nullopt;
  }
  const std::optional<std::size_t> found = find_column(columns, kHeadersColumn);
  return found && columns[*found].type_oid == kJsonbOid ? found : std::nullopt;
}

}  // namespace outrider
