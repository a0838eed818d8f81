// ConfigControl: the interface through which admin commands reload and inspect the configuration.
//
// `outrider reload` uses it to request a reload and follow its progress, and `outrider status` to
// learn whether the file differs from the running settings. Reports name settings but omit their
// values, which may be secrets. The daemon implements it (daemon/reloader.h). Thread: loop; nothing
// blocks.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "config/changes.h"

namespace outrider {

struct ReloadedPipeline {
  enum class State : std::uint8_t { removed, ready, standby, paused, ended, not_ready, failed };

  PipelineChange change;
  State state = State::not_ready;
  std::string reason = {};
  std::optional<Error> failure = {};
  /// True if the pipeline confirmed everything it had sent before the reload stopped it. Unset if
  /// the reload did not stop a running pipeline.
  std::optional<bool> clean_stop = {};
};

/// The progress and outcome of one reload, filled in while the reload runs.
struct ReloadReport {
  std::vector<std::string> restart;  ///< Pipelines to restart even if they have not changed.
  std::string waiting;               ///< What the reload is waiting for.
  bool done = false;
  /// If set, the reload was refused or interrupted, and the fields below do not apply.
  std::optional<Error> error;
  std::string file;
  std::vector<ReloadedPipeline> pipelines;
  std::vector<SettingChange> process;
  std::vector<std::string> warnings;
};

struct FileStatus {
  enum class State : std::uint8_t { same, differs, invalid, reloading };

  std::string path;
  State state = State::same;
  MonoTime seen_at{};
  ConfigChanges changes = {};
  std::optional<Error> error = {};
};

class ConfigControl {
 public:
  virtual ~ConfigControl() = default;

  /// Queues a reload; reloads run one at a time. If the caller releases the report, a queued reload
  /// is dropped, but a running one continues. Fails if this process cannot reload.
  virtual Result<std::shared_ptr<const ReloadReport>> request_reload(
      std::vector<std::string> restart) = 0;

  /// Starts a background check of the configuration file for changes. The check is complete once
  /// file_seen_at() returns `now` or a later time.
  virtual void look_at_file(Now now) = 0;
  virtual MonoTime file_seen_at() const = 0;
  /// Returns how the configuration file compared with the running settings at the last check, or
  /// nothing if there is no file to reread.
  virtual std::optional<FileStatus> file_status() const = 0;
};

}  // namespace outrider
