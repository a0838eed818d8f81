#include "postgres/receipts/table_patterns.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/json.h"
#include "core/route/event_filter.h"
#include "postgres/client/sql_text.h"
#include "postgres/receipts/verified_point.h"

namespace outrider {
namespace {

std::string encode_patterns(const OutboxConfig& outbox) {
  JsonWriter json;
  json.open_object().name("selection").text(std::to_string(selection_digest(outbox)));
  json.name("tables").open_array();
  for (const std::string& entry : outbox.tables) json.text(entry);
  json.close_array().name("exclude_tables").open_array();
  for (const std::string& entry : outbox.exclude_tables) json.text(entry);
  return json.close_array().close_object().json();
}

/// A record is outdated once the pipeline has run with another selection and has not replaced it.
std::optional<OutboxConfig> decode_patterns(const std::string& text, const std::string& selection) {
  const std::optional<JsonDom> json = JsonDom::parse(text);
  if (!json || (*json)["selection"].text() != selection) return std::nullopt;
  OutboxConfig outbox;
  outbox.tables.clear();
  for (const JsonDom& entry : (*json)["tables"].elements()) outbox.tables.push_back(entry.text());
  for (const JsonDom& entry : (*json)["exclude_tables"].elements()) {
    outbox.exclude_tables.push_back(entry.text());
  }
  return outbox;
}

std::optional<OutboxConfig> selection_in_file(const CleanupConfig& cleanup,
                                              const std::string& selection) {
  if (!cleanup.file_pipelines) return std::nullopt;
  for (const PipelineConfig& each : *cleanup.file_pipelines) {
    if (std::to_string(selection_digest(each.outbox)) == selection) return each.outbox;
  }
  return std::nullopt;
}

}  // namespace

std::string record_patterns_sql(const PipelineConfig& config) {
  if (std::ranges::none_of(config.outbox.tables, is_table_pattern)) return {};
  return fmt::format(
      R"(INSERT INTO outrider.receipt_tables (slot, outbox, definition)
VALUES ({slot}, '', {patterns})
ON CONFLICT (slot, outbox) DO UPDATE
SET definition = excluded.definition;
)",
      fmt::arg("slot", quote_literal(config.source.slot + kPointSuffix)),
      fmt::arg("patterns", quote_literal(encode_patterns(config.outbox))));
}

std::string other_patterns_sql(const std::string& slot) {
  return fmt::format(
      R"(SELECT p.slot, p.selection, t.definition
FROM outrider.receipt_pipelines p
LEFT JOIN outrider.receipt_tables t ON t.slot = p.slot || {point_suffix} AND t.outbox = ''
WHERE p.slot <> {slot}
ORDER BY 1)",
      fmt::arg("point_suffix", quote_literal(kPointSuffix)), fmt::arg("slot", quote_literal(slot)));
}

std::vector<SelectedTables> take_other_patterns(const QueryResult& rows,
                                                const CleanupConfig& cleanup) {
  std::vector<SelectedTables> pipelines;
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    const std::string selection = rows.text(row, "selection");
    std::optional<OutboxConfig> outbox = decode_patterns(rows.text(row, "definition"), selection);
    if (!outbox) outbox = selection_in_file(cleanup, selection);
    if (!outbox) continue;
    if (Result<TableRule> rule = TableRule::create(*outbox)) {
      pipelines.push_back({rows.text(row, "slot"), std::move(*rule)});
    }
  }
  return pipelines;
}

}  // namespace outrider
