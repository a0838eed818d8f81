#include "config/changes.h"

#include <algorithm>
#include <variant>

#include "config/options.h"

namespace outrider {
namespace {

bool same_value(const Field& left, const Field& right) {
  return std::visit(
      [&right](auto* value) {
        const auto* other = std::get_if<decltype(value)>(&right);
        return other != nullptr && *value == **other;
      },
      left);
}

PipelineConfig* named(Config& config, const std::string& name) {
  const auto found = std::ranges::find(config.pipelines, name, &PipelineConfig::name);
  return found == config.pipelines.end() ? nullptr : &*found;
}

/// The rows of the process that differ, or those of a pipeline if the scopes have one.
std::vector<const Option*> differing_options(Scope before, Scope after) {
  // Setting this option means something even if the value is the default.
  const auto explicitness_differs = [&](const Option& option) {
    const auto written = option.rule.written;
    return written != nullptr && written(*before.pipeline) != written(*after.pipeline);
  };
  std::vector<const Option*> found;
  for (const Option& option : options()) {
    if (option.in_pipeline() == (after.pipeline != nullptr) &&
        (!same_value(option.field(before), option.field(after)) || explicitness_differs(option))) {
      found.push_back(&option);
    }
  }
  return found;
}

}  // namespace

std::vector<std::string> paths_of(const std::vector<SettingChange>& changes, bool reloads) {
  std::vector<std::string> paths;
  for (const SettingChange& change : changes) {
    if (change.reloads == reloads) {
      paths.push_back(change.path);
    }
  }
  return paths;
}

bool ConfigChanges::any() const {
  return !process.empty() || std::ranges::any_of(pipelines, [](const PipelineChange& change) {
    return change.kind != PipelineChange::Kind::unchanged;
  });
}

ConfigChanges compare_configs(Config before, Config after) {
  using Kind = PipelineChange::Kind;
  ConfigChanges changes;
  for (const Option* option : differing_options({&before}, {&after})) {
    changes.process.push_back({std::string(option->path), option->rule.reloads});
  }
  for (PipelineConfig& fresh : after.pipelines) {
    PipelineChange& change = changes.pipelines.emplace_back(PipelineChange{fresh.name});
    PipelineConfig* old = named(before, fresh.name);
    if (old == nullptr) {
      change.kind = Kind::added;
      continue;
    }
    for (const Option* option : differing_options({&before, old}, {&after, &fresh})) {
      change.settings.emplace_back(option->path.substr(option->path.find('.') + 1));
      change.kind = std::max(change.kind, option->rule.reloads ? Kind::adjusted : Kind::restarted);
    }
  }
  for (const PipelineConfig& old : before.pipelines) {
    if (named(after, old.name) == nullptr) {
      changes.pipelines.push_back({old.name, Kind::removed});
    }
  }
  return changes;
}

}  // namespace outrider
