#include "commands/init/headers_column.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "core/route/outbox_layout.h"

namespace outrider {
namespace {

bool uses_headers_column(const PipelineConfig& pipeline) {
  const OutboxConfig& outbox = pipeline.outbox;
  const ColumnMapping& mapped = outbox.columns;
  std::vector<std::string> used = {mapped.id,           mapped.event_type,    mapped.aggregate_type,
                                   mapped.aggregate_id, mapped.payload,       mapped.timestamp,
                                   mapped.partition,    mapped.trace_context, pipeline.route.by};
  for (const HeaderColumn& each : outbox.headers) used.push_back(each.column);
  for (const HeaderColumn& each : outbox.envelope) used.push_back(each.column);
  return std::ranges::any_of(used, [](const std::string& name) {
    const std::optional<ColumnPath> path = parse_column_path(name);
    return (path ? path->column : name) == kHeadersColumn;
  });
}

}  // namespace

bool can_map_headers(const PipelineConfig& pipeline, const ServerFacts& facts,
                     const HelperNames& helpers) {
  if (pipeline.route.router != RouterKind::native || uses_headers_column(pipeline)) return false;
  const bool fixed_layout =
      helpers.contains("outbox_table_simple") || helpers.contains("outbox_table_debezium");
  const auto has_column = [&](const QualifiedName& name) {
    const OutboxFacts* table = facts.find_table(name);
    if (table == nullptr) return !fixed_layout;
    const std::optional<std::size_t> index = find_column(table->columns, kHeadersColumn);
    return index && table->columns[*index].type_oid == kJsonbOid;
  };
  return !facts.wanted.empty() && std::ranges::all_of(facts.wanted, has_column);
}

}  // namespace outrider
