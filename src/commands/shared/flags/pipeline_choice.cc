#include "commands/shared/flags/pipeline_choice.h"

#include <algorithm>

#include "base/text.h"
#include "formats/debezium/outbox_columns.h"

namespace outrider {
namespace {

std::string quoted_yaml(const std::string& text) { return quote_doubling(text, '\''); }

/// Converts --slot, --publication and --table to --set overrides, to reuse the validation of --set.
void add_sets(const PipelineChoice& choice, std::vector<std::string>& sets) {
  const std::string pipeline = "pipelines." + (choice.pipeline.empty() ? "0" : choice.pipeline);
  if (!choice.slot.empty()) {
    sets.push_back(pipeline + ".source.slot=" + choice.slot);
  }
  if (!choice.publication.empty()) {
    sets.push_back(pipeline + ".source.publication=" + choice.publication);
  }
  if (choice.failover_slot) {
    sets.push_back(pipeline +
                   ".source.failover_slot=" + (*choice.failover_slot ? "true" : "false"));
  }
  if (!choice.tables.empty()) {
    sets.push_back(pipeline + ".outbox.tables=[" + join(choice.tables, ", ", quoted_yaml) + "]");
  }
}

}  // namespace

Result<LoadedConfig> load_incomplete_config(LoadRequest request, const PipelineChoice& choice) {
  add_sets(choice, request.sets);
  request.complete = false;
  return load_config(request);
}

Result<const PipelineConfig*> pipeline_named(const Config& config, const std::string& name) {
  if (name.empty() && config.pipelines.size() == 1) {
    return &config.pipelines.front();
  }
  const auto found = std::ranges::find(config.pipelines, name, &PipelineConfig::name);
  if (found == config.pipelines.end()) {
    return fail(ErrorKind::configuration,
                name.empty() ? "the configuration has several pipelines"
                             : "there is no pipeline \"" + name + "\"",
                config.pipelines.empty() ? "give a configuration with -c"
                                         : "name one with --pipeline: " +
                                               join(config.pipelines, ", ", &PipelineConfig::name));
  }
  return &*found;
}

Result<PipelineConfig> choose_pipeline(const Config& config, const std::string& name) {
  if (config.pipelines.empty() && name.empty()) return PipelineConfig{};
  OUTRIDER_TRY(const PipelineConfig* named, pipeline_named(config, name));
  return with_native_columns(*named);
}

}  // namespace outrider
