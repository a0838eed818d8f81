#include "service/pipeline/file_neighbours.h"

#include <utility>
#include <vector>

#include "config/secrets.h"
#include "postgres/polling/polling_claim.h"

namespace outrider {

std::string comparable_conninfo(const PipelineConfig& pipeline) {
  return resolve_conninfo(pipeline.source.dsn).value_or(pipeline.source.dsn.raw);
}

std::set<std::string> pipelines_elsewhere(const PipelineConfig& pipeline) {
  const auto& file = pipeline.cleanup.file_pipelines;
  if (!file || file->size() < 2) return {};
  const std::string address = database_address(comparable_conninfo(pipeline));
  std::set<std::string> names;
  for (const PipelineConfig& each : *file) {
    if (database_address(comparable_conninfo(each)) != address) names.insert(each.name);
  }
  return names;
}

OtherPipelines other_pipelines_of(const PipelineConfig& pipeline) {
  const auto& file = pipeline.cleanup.file_pipelines;
  if (!file || file->size() < 2) return {};
  const std::set<std::string> elsewhere = pipelines_elsewhere(pipeline);
  std::vector<TableRule> others;
  for (const PipelineConfig& each : *file) {
    if (each.name == pipeline.name || elsewhere.contains(each.name)) continue;
    if (Result<TableRule> rule = TableRule::create(each.outbox)) others.push_back(std::move(*rule));
  }
  return {TableRule::create(pipeline.outbox).value_or(TableRule()), std::move(others)};
}

}  // namespace outrider
