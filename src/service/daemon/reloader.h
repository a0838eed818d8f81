// Reloader: applies a changed configuration to the running process.
//
// `outrider reload` and SIGHUP add, restart and remove pipelines. It reads and checks the whole
// file first, so that a bad one changes nothing, and then hands over to a ReloadRun. Reloads run
// one after the other. Thread: loop. The file, the set and the log outlive it.
#pragma once

#include <chrono>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "service/admin/config_control.h"
#include "service/daemon/config_file.h"
#include "service/daemon/pipeline_set.h"
#include "service/daemon/reload_run.h"

namespace outrider {

/// A read of the configuration times out after this long, so that later reloads can run.
inline constexpr std::chrono::seconds kReloadReadMax{60};

class Reloader final : public ConfigControl {
 public:
  Reloader(ConfigFile& file, PipelineSet& set, Log& log, Config first);

  void on_sighup();

  Result<std::shared_ptr<const ReloadReport>> request_reload(
      std::vector<std::string> restart) override;
  void look_at_file(Now now) override { file_.look(now.mono); }
  MonoTime file_seen_at() const override { return file_.seen_at(); }
  std::optional<FileStatus> file_status() const override;

  /// Advances the running reload, or starts the next. Call it in each loop iteration, after
  /// PipelineSet::turn().
  void turn(Now now);
  std::optional<MonoTime> deadline(Now now) const;
  /// Whether a reload is running. The process must not exit then, even if no pipeline runs.
  bool busy() const { return report_ != nullptr; }

 private:
  Config running() const;
  void begin_next(Now now);
  void follow_reading(Now now);
  Result<ConfigChanges> plan(const ConfigReading& reading);
  void apply(ConfigReading reading, ConfigChanges changes, Now now);
  void refuse(Error error);
  void interrupt();
  void finish();

  ConfigFile& file_;
  PipelineSet& set_;
  Log& log_;
  /// The process-wide settings in force. PipelineSet holds the pipelines' settings.
  Config process_;
  /// The reloads waiting to run, at most one per control client.
  std::deque<std::weak_ptr<ReloadReport>> queued_;
  /// Keeps the reload of the last SIGHUP in the queue, as a control client keeps its own.
  std::shared_ptr<const ReloadReport> signalled_;
  std::shared_ptr<ReloadReport> report_;  ///< The report of the running reload.
  std::optional<DetachedCall<Result<ConfigReading>>> reading_;
  std::optional<ReloadRun> run_;
};

}  // namespace outrider
