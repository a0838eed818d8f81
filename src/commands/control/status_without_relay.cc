#include "commands/control/status_without_relay.h"

#include <fmt/format.h>

#include "base/loop/shown_wait.h"
#include "commands/control/status_text.h"
#include "commands/shared/losses/recorded_losses.h"
#include "commands/shared/terminal/shown_text.h"

namespace outrider {
namespace {

std::string recorded_text(const PipelineConfig& pipeline) {
  const std::string name = "pipeline " + shown_text(pipeline.name);
  const Result<RecordedLosses> found = read_recorded_losses(pipeline);
  if (!found || (found->losses.empty() && found->checkpoint)) {
    return name + ": no relay answers; it is not known whether events are missing\n" +
           status_row("cause", (found ? *found->checkpoint : found.error()).headline());
  }
  if (found->losses.empty()) return {};
  std::string text = name + ": no relay answers; EVENTS MAY BE MISSING\n";
  for (const RecordedLoss& loss : found->losses) {
    text += status_row("cause", loss.message) + status_row("to do", loss.remedy);
  }
  if (!found->is_slot_read) return text;
  return text + status_row("role", "another process holds the slot, and may be sending them");
}

}  // namespace

std::string status_without_relay(const LoadRequest& request, const std::string& pipeline,
                                 const AdvisedCommands& advice) {
  const ShownWait shown("no relay answers; looking for gaps");
  const Result<LoadedConfig> loaded = load_config(request);
  if (!loaded) return {};
  std::string text;
  for (const PipelineConfig& each : loaded->config.pipelines) {
    if (!pipeline.empty() && each.name != pipeline) continue;
    const bool is_named = loaded->config.pipelines.size() > 1;
    text += advice.of_pipeline(is_named ? each.name : "").complete(recorded_text(each));
  }
  return text;
}

}  // namespace outrider
