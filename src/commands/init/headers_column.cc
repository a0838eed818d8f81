#include "commands/init/headers_column.h"

#include <algorithm>
#include <optional>

#include "core/route/outbox_layout.h"

namespace outrider {

bool should_map_headers(const PipelineConfig& pipeline, const ServerFacts& facts) {
  const auto has_column = [](const OutboxFacts& table) {
    const std::optional<std::size_t> index = find_column(table.columns, kHeadersColumn);
    return index && table.columns[*index].type_oid == kJsonbOid;
  };
  const auto is_sent = [](const OutboxFacts& table) {
    return find_own_headers_column(table.columns).has_value();
  };
  return leaves_headers_to_default(pipeline.outbox, pipeline.route) &&
         std::ranges::all_of(facts.tables, has_column) &&
         !std::ranges::all_of(facts.tables, is_sent);
}

}  // namespace outrider
