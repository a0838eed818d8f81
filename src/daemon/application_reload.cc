// Application: SIGHUP reads the configuration again and applies what a running process can take.

#include <algorithm>
#include <string>
#include <utility>

#include "daemon/application.h"
#include "outrider/config/changes.h"
#include "pipeline/pipeline_check.h"

namespace outrider {
namespace {

Result<Config> load_again(LoadRequest request) {
  request.may_wait = false;
  OUTRIDER_TRY(LoadedConfig loaded, load_config(request));
  for (const PipelineConfig& pipeline : loaded.config.pipelines) {
    PipelineCheck check = check_pipeline(pipeline);
    if (!check.problems.empty()) {
      Error& first = check.problems.front();
      first.message = "pipeline \"" + pipeline.name + "\": " + first.message;
      return fail(std::move(first));
    }
  }
  return std::move(loaded.config);
}

std::string paths_of(const std::vector<SettingChange>& changes, bool reloads) {
  std::string text;
  for (const SettingChange& change : changes) {
    if (change.reloads == reloads) {
      text += (text.empty() ? "" : ", ") + change.path;
    }
  }
  return text;
}

}  // namespace

void Application::restore_control() {
  const Result<bool> restored = control_ != nullptr ? control_->restore() : Result<bool>(false);
  if (!restored) {
    log_.write(LogLevel::error, restored.error().message, {{"hint", restored.error().hint}});
  } else if (*restored) {
    log_.write(LogLevel::warn, "the control socket was gone and has been made again", {});
  }
}

void Application::reload() {
  restore_control();
  Result<Config> fresh = load_again(load_);
  if (!fresh) {
    log_.write(LogLevel::error,
               "SIGHUP: the configuration is refused as a whole, all stays as it was: " +
                   fresh.error().message,
               {{"hint", fresh.error().hint}});
    return;
  }
  config_.log.level = log_.level();  // A command may have changed it.
  const std::vector<SettingChange> changes = changed_settings(config_, *fresh);
  const std::string applied = paths_of(changes, true);
  const std::string waiting = paths_of(changes, false);
  // Told in the more talkative of the two levels.
  log_.set_level(std::min(log_.level(), fresh->log.level));
  log_.write(LogLevel::info, "SIGHUP: the configuration was read again",
             {{"applied", applied.empty() ? "nothing has changed" : applied}});
  if (!waiting.empty()) {
    log_.write(LogLevel::warn, "SIGHUP: settings that count only from the next start have changed",
               {{"settings", waiting}});
  }
  log_.set_level(fresh->log.level);
  config_.log.level = fresh->log.level;
  for (const PipelineConfig& wanted : fresh->pipelines) {
    for (std::size_t i = 0; i < pipelines_.size(); ++i) {
      if (pipelines_[i]->name() == wanted.name) {
        pipelines_[i]->set_limits(wanted.limits);
        config_.pipelines[i].limits = wanted.limits;
      }
    }
  }
}

}  // namespace outrider
