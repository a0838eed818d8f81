#include "outrider/config/changes.h"

#include <algorithm>
#include <cstdint>
#include <utility>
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

class Comparison {
 public:
  Comparison(Config before, Config after) : before_(std::move(before)), after_(std::move(after)) {}

  std::vector<SettingChange> run() {
    compare(nullptr, nullptr, 0);
    bool same_set = before_.pipelines.size() == after_.pipelines.size();
    for (std::size_t i = 0; i < after_.pipelines.size(); ++i) {
      PipelineConfig* old = named(before_, after_.pipelines[i].name);
      same_set = same_set && old != nullptr;
      if (old != nullptr) {
        compare(old, &after_.pipelines[i], i);
      }
    }
    if (!same_set) {
      changes_.push_back({"pipelines", false});
    }
    return std::move(changes_);
  }

 private:
  /// All rows of the process, or of one pipeline.
  void compare(PipelineConfig* old, PipelineConfig* fresh, std::size_t index) {
    std::int64_t version = 1;
    for (const Option& option : options()) {
      if (option.in_pipeline() != (fresh != nullptr)) {
        continue;
      }
      if (!same_value(option.field({&before_, old, &version}),
                      option.field({&after_, fresh, &version}))) {
        changes_.push_back({option.concrete_path(index), option.rule.reloads});
      }
    }
  }

  Config before_;
  Config after_;
  std::vector<SettingChange> changes_;
};

}  // namespace

std::vector<SettingChange> changed_settings(Config before, Config after) {
  return Comparison(std::move(before), std::move(after)).run();
}

}  // namespace outrider
