#include "service/daemon/reloader.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/text.h"

namespace outrider {
namespace {

Error reload_interrupted() {
  return {ErrorKind::transient,
          "the relay is stopping, so the reload was not completed",
          "start the relay again; it then reads the file as it is",
          {}};
}

}  // namespace

Reloader::Reloader(ConfigFile& file, PipelineSet& set, Log& log, Config first)
    : file_(file), set_(set), log_(log), process_(std::move(first)) {
  process_.pipelines.clear();
}

Config Reloader::running() const {
  Config config = process_;
  for (const PipelineSet::Member& member : set_.members()) {
    config.pipelines.push_back(member.config);
  }
  return config;
}

void Reloader::on_sighup() {
  Result<std::shared_ptr<const ReloadReport>> report = request_reload({});
  if (!report) {
    log_.write(LogLevel::error, "SIGHUP: " + report.error().message,
               {{"hint", report.error().hint}});
    return;
  }
  log_.write(LogLevel::info, "SIGHUP: reloading the configuration");
  signalled_ = std::move(*report);
}

Result<std::shared_ptr<const ReloadReport>> Reloader::request_reload(
    std::vector<std::string> restart) {
  if (!file_.can_reload()) {
    return fail(ErrorKind::configuration, "this run ends by itself, and cannot be reloaded",
                "stop it, and start it again with the new settings");
  }
  if (set_.stopping()) {
    return fail(reload_interrupted());
  }
  auto report = std::make_shared<ReloadReport>();
  report->restart = std::move(restart);
  report->waiting = "an earlier reload to finish";
  std::erase_if(queued_, [](const auto& each) { return each.expired(); });
  queued_.push_back(report);
  return std::shared_ptr<const ReloadReport>(std::move(report));
}

std::optional<FileStatus> Reloader::file_status() const {
  const Result<Config>* seen = file_.seen();
  if (seen == nullptr || !file_.can_reload()) {
    return std::nullopt;
  }
  FileStatus status{file_.path(), FileStatus::State::same, file_.seen_at()};
  if (busy()) {
    status.state = FileStatus::State::reloading;
  } else if (!*seen) {
    status.state = FileStatus::State::invalid;
    status.error = seen->error();
  } else {
    status.changes = compare_configs(running(), **seen);
    status.state = status.changes.any() ? FileStatus::State::differs : FileStatus::State::same;
  }
  return status;
}

void Reloader::turn(Now now) {
  file_.turn(now.mono);
  if (set_.stopping()) {
    interrupt();
    return;
  }
  if (!busy()) {
    begin_next(now);
  }
  follow_reading(now);
  if (run_ && run_->turn(now)) {
    log_.write(LogLevel::info, "reload: done", {{"pipelines", set_.members().size()}});
    finish();
  }
}

std::optional<MonoTime> Reloader::deadline(Now now) const {
  std::optional<MonoTime> due = file_.deadline();
  if (reading_) {
    return earliest(due, reading_->deadline());
  }
  if (run_) {
    return earliest(due, run_->deadline());
  }
  return queued_.empty() ? due : now.mono;
}

void Reloader::begin_next(Now now) {
  while (!queued_.empty() && !report_) {
    report_ = queued_.front().lock();
    queued_.pop_front();
  }
  if (report_) {
    report_->waiting = "the configuration to be read";
    reading_.emplace(file_.read_for_reload(now.mono));
  }
}

void Reloader::follow_reading(Now now) {
  if (!reading_) {
    return;
  }
  std::optional<Result<ConfigReading>> read = reading_->poll(now.mono);
  if (!read) {
    if (now.mono - reading_->begun_at() >= kReloadReadMax) {
      refuse({ErrorKind::transient,
              fmt::format("the configuration was not read within {} s", kReloadReadMax.count()),
              "check the disk that holds it and, with --debezium, the database",
              {}});
    }
    return;
  }
  reading_.reset();
  Result<ConfigChanges> changes = *read ? plan(**read) : fail(read->error());
  if (!changes) {
    refuse(std::move(changes).error());
    return;
  }
  apply(std::move(**read), std::move(*changes), now);
}

/// Returns the changes that the reload will make, after running every check that is possible
/// without stopping a pipeline.
Result<ConfigChanges> Reloader::plan(const ConfigReading& reading) {
  const std::vector<PipelineConfig>& wanted = reading.config.pipelines;
  for (const std::string& name : report_->restart) {
    if (std::ranges::find(wanted, name, &PipelineConfig::name) == wanted.end()) {
      return fail(ErrorKind::configuration,
                  fmt::format("the configuration has no pipeline named \"{}\"", name),
                  "give --restart one of: " + join(wanted, ", ", &PipelineConfig::name));
    }
  }
  Config before = running();
  // Compare the file's log level with the live one, which a control command may have changed.
  before.log.level = log_.level();
  ConfigChanges changes = compare_configs(std::move(before), reading.config);
  for (PipelineChange& change : changes.pipelines) {
    const auto config = std::ranges::find(wanted, change.name, &PipelineConfig::name);
    const PipelineSet::Member* member = set_.find(change.name);
    if (config != wanted.end() && member != nullptr) {
      // Restart a pipeline that awaits a fix even if it is unchanged, or the reload would report
      // success.
      if (member->pipeline.awaits_fix() || std::ranges::count(report_->restart, change.name) > 0) {
        change.kind = PipelineChange::Kind::restarted;
      }
    }
    if (!change.starts()) {
      continue;
    }
    if (reading.missing_secrets.contains(change.name)) {
      return fail(of_pipeline(change.name, reading.missing_secrets.at(change.name)));
    }
    if (const Result<> checked = set_.check(*config); !checked) {
      return fail(of_pipeline(change.name, checked.error()));
    }
  }
  return changes;
}

void Reloader::apply(ConfigReading reading, ConfigChanges changes, Now now) {
  file_.adopt(reading);
  process_.log.level = reading.config.log.level;
  log_.set_level(process_.log.level);
  report_->file = file_.path();
  report_->process = std::move(changes.process);
  report_->warnings = std::move(reading.source.warnings);
  for (const std::string& warning : report_->warnings) {
    log_.write(LogLevel::warn, "reload: " + warning);
  }
  if (const auto left = paths_of(report_->process, false); !left.empty()) {
    log_.write(LogLevel::warn, "reload: these settings need a restart of the process",
               {{"settings", join(left, ", ")}});
  }
  for (PipelineChange& change : changes.pipelines) {
    report_->pipelines.push_back({std::move(change)});
  }
  run_.emplace(set_, log_, std::move(reading.config), *report_, now);
}

void Reloader::refuse(Error error) {
  error.message = "the reload was refused, and nothing has changed: " + error.message;
  log_.write(LogLevel::error, error.message, {{"hint", error.hint}});
  report_->error = std::move(error);
  finish();
}

/// Fails the running and queued reloads because the process is stopping. Pipelines that were
/// stopping continue to stop, and none is started.
void Reloader::interrupt() {
  if (report_) {
    log_.write(LogLevel::warn, reload_interrupted().message);
    report_->error = reload_interrupted();
    finish();
  }
  for (const std::weak_ptr<ReloadReport>& each : queued_) {
    if (const std::shared_ptr<ReloadReport> report = each.lock()) {
      report->error = reload_interrupted();
      report->done = true;
    }
  }
  queued_.clear();
}

void Reloader::finish() {
  reading_.reset();
  run_.reset();
  report_->done = true;
  report_.reset();
}

}  // namespace outrider
