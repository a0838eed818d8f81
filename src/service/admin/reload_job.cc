#include "service/admin/reload_job.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

#include "base/exit_code.h"

namespace outrider {
namespace {

// The JSON names of change kinds, pipeline states and file states, in enumerator order.
constexpr std::array kChangeWords = {"unchanged", "adjusted", "restarted", "added", "removed"};
constexpr std::array kReloadedWords = {"removed", "ready",     "standby", "paused",
                                       "ended",   "not_ready", "failed"};
constexpr std::array kFileWords = {"same", "differs", "invalid", "reloading"};

void append_pipeline_change(JsonWriter& json, const PipelineChange& change) {
  json.name("name").text(change.name);
  json.name("action").text(kChangeWords.at(static_cast<std::size_t>(change.kind)));
  append_texts(json, "settings", change.settings);
}

void append_process_changes(JsonWriter& json, const std::vector<SettingChange>& changes) {
  append_texts(json, "settings", paths_of(changes, true));
  append_texts(json, "needs_process_restart", paths_of(changes, false));
}

void append_reloaded(JsonWriter& json, const ReloadedPipeline& pipeline) {
  json.open_object();
  append_pipeline_change(json, pipeline.change);
  json.name("state").text(kReloadedWords.at(static_cast<std::size_t>(pipeline.state)));
  json.name("reason").text(pipeline.reason).name("clean_stop");
  pipeline.clean_stop ? json.boolean(*pipeline.clean_stop) : json.null();
  json.close_object();
}

/// Returns the exit code for the reload's worst outcome. From worst to mildest: a pipeline failed
/// to start, a pipeline stopped with unconfirmed events, a change is not in effect yet. Pipelines
/// that the reload left running do not count.
ExitCode reload_exit_code(const ReloadReport& report) {
  bool unconfirmed = false;
  bool incomplete = !paths_of(report.process, false).empty();
  for (const ReloadedPipeline& pipeline : report.pipelines) {
    if (pipeline.change.starts() && pipeline.failure) {
      return exit_code_of(*pipeline.failure);
    }
    unconfirmed = unconfirmed || !pipeline.clean_stop.value_or(true);
    incomplete = incomplete ||
                 (pipeline.change.starts() && pipeline.state == ReloadedPipeline::State::not_ready);
  }
  if (unconfirmed) {
    return kExitUnconfirmed;
  }
  return incomplete ? kExitIncomplete : kExitOk;
}

void append_report(JsonWriter& json, const ReloadReport& report) {
  json.name("file").text(report.file).name("pipelines").open_array();
  for (const ReloadedPipeline& pipeline : report.pipelines) {
    append_reloaded(json, pipeline);
  }
  json.close_array();
  append_process_changes(json, report.process);
  append_texts(json, "warnings", report.warnings);
  json.name("exit_code").number(std::int64_t{reload_exit_code(report)});
}

class ReloadJob final : public LetterJob {
 public:
  ReloadJob(ControlServer& server, std::uint64_t session,
            std::shared_ptr<const ReloadReport> report, Now now)
      : LetterJob(server, session, now), report_(std::move(report)) {}

  bool step(bool /*at_place*/, Now now) override {
    if (report_->done) {
      const auto fill = [this](JsonWriter& json) { append_report(json, *report_); };
      report_->error ? fail_with(*report_->error) : finish_with(fill);
      return true;
    }
    tell_progress(now, [this](JsonWriter& json) { json.name("waiting").text(report_->waiting); });
    return false;
  }

 private:
  const std::shared_ptr<const ReloadReport> report_;
};

}  // namespace

std::unique_ptr<LetterJob> make_reload_job(ControlServer& server, std::uint64_t session,
                                           std::shared_ptr<const ReloadReport> report, Now now) {
  return std::make_unique<ReloadJob>(server, session, std::move(report), now);
}

void append_file_status(JsonWriter& json, const std::optional<FileStatus>& file, Now now) {
  if (!file) {
    json.null();
    return;
  }
  const auto age = std::chrono::duration_cast<std::chrono::milliseconds>(now.mono - file->seen_at);
  json.open_object().name("path").text(file->path);
  json.name("state").text(kFileWords.at(static_cast<std::size_t>(file->state)));
  json.name("seen_age_ms").number(std::max<std::int64_t>(age.count(), 0));
  json.name("pipelines").open_array();
  for (const PipelineChange& change : file->changes.pipelines) {
    if (change.kind != PipelineChange::Kind::unchanged) {
      append_pipeline_change(json.open_object(), change);
      json.close_object();
    }
  }
  json.close_array();
  append_process_changes(json, file->changes.process);
  json.name("error").text(file->error ? file->error->message : std::string());
  json.close_object();
}

}  // namespace outrider
