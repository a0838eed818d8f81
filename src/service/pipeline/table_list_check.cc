#include "service/pipeline/table_list_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "core/route/impossible_entries.h"
#include "formats/debezium/import/import_transforms.h"
#include "postgres/catalog/idle_patterns.h"

namespace outrider {
namespace {

bool relays_messages(const PipelineConfig& pipeline) {
  return pipeline.route.router == RouterKind::debezium
             ? decodes_messages(pipeline.debezium.properties)
             : !pipeline.outbox.messages.prefixes.empty();
}

}  // namespace

Result<std::vector<Error>> check_table_list(const PipelineConfig& pipeline) {
  std::vector<Error> causes;
  for (const std::string& entry : pipeline.outbox.tables) {
    if (std::optional<Error> cause = why_entry_cannot_match(entry, pipeline.outbox)) {
      causes.push_back(std::move(*cause));
    }
  }
  const bool none_can_match = !causes.empty() && causes.size() == pipeline.outbox.tables.size();
  if (none_can_match && !relays_messages(pipeline)) return fail(no_table_can_match(causes));
  return causes;
}

Result<> check_some_pipeline_has_events(const Config& config) {
  Result<> first_refusal;
  for (const PipelineConfig& pipeline : config.pipelines) {
    Result<std::vector<Error>> checked = check_table_list(pipeline);
    if (checked) return {};
    checked.error().message.insert(0, fmt::format("pipeline \"{}\": ", pipeline.name));
    if (first_refusal) first_refusal = fail(std::move(checked).error());
  }
  return first_refusal;
}

std::size_t count_alarming(const std::vector<Error>& problems, const PipelineConfig& pipeline) {
  return static_cast<std::size_t>(std::ranges::count_if(problems, [&](const Error& problem) {
    return problem.code == kNoTablesCode ? !relays_messages(pipeline)
                                         : problem.code != kIdlePatternCode;
  }));
}

}  // namespace outrider
