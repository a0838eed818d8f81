#include "commands/shared/start/match_faults.h"

#include <fmt/format.h>

#include <optional>
#include <utility>

#include "core/route/outbox_layout.h"
#include "formats/debezium/debezium_mapper.h"
#include "postgres/catalog/idle_patterns.h"

namespace outrider {
namespace {

/// Checks a pattern-matched table against Debezium's column.include.list and column.exclude.list.
/// The row-to-record mapper checks only tables named explicitly in outbox.tables, so this builds a
/// temporary mapper with the table named there.
std::optional<Error> hidden_column(const PipelineConfig& pipeline, const QualifiedName& table) {
  const auto& properties = pipeline.debezium.properties;
  if (pipeline.route.router != RouterKind::debezium ||
      !(properties.contains("column.include.list") || properties.contains("column.exclude.list"))) {
    return std::nullopt;
  }
  OutboxConfig outbox = pipeline.outbox;
  outbox.tables = {quote_table_name(table)};
  auto mapper = make_debezium_mapper(outbox, pipeline.route, pipeline.debezium, "");
  return mapper ? std::nullopt : std::optional(std::move(mapper).error());
}

}  // namespace

std::vector<Error> match_faults(const PipelineConfig& pipeline, const ServerFacts& facts,
                                Plugin plugin) {
  std::vector<Error> faults;
  if (pipeline.source.mode == SourceMode::polling) return faults;
  const Case known{facts, pipeline.source, pipeline.outbox, pipeline.route};
  for (const OutboxFacts& each : facts.tables) {
    // A table without columns was dropped while the catalog was read.
    if (facts.rule.lists(each.name) || each.columns.empty()) continue;
    const Result<OutboxTable> table = check_table(known, each.name);
    std::optional<Error> fault = table ? match_obstacle(known, *table, plugin) : table.error();
    if (!fault) fault = hidden_column(pipeline, each.name);
    if (fault) faults.push_back(std::move(*fault));
  }
  return faults;
}

std::vector<std::string> match_fault_lines(const std::vector<Error>& faults) {
  std::vector<std::string> lines;
  for (const Error& fault : faults) {
    if (lines.size() == kMatchFaultsShown) {
      lines.push_back(
          fmt::format("{} more matching tables have a fault", faults.size() - kMatchFaultsShown));
      break;
    }
    lines.push_back(fmt::format("{}; {}", fault.message, fault.hint));
  }
  return lines;
}

std::vector<Error> idle_patterns(const PipelineConfig& pipeline, const ServerFacts& facts) {
  std::vector<QualifiedName> tables;
  tables.reserve(facts.tables.size());
  for (const OutboxFacts& table : facts.tables) tables.push_back(table.name);
  return IdlePatterns(pipeline.outbox).update(tables);
}

}  // namespace outrider
