// ConfigFile rereads a running process's configuration, with its flags and environment.
//
// Reloads and status requests read on a separate thread, so that a large file, a slow disk or a
// connector's database blocks no pipeline. A status request parses the file only if it has changed
// since the last check. Thread: loop. Errors: those of loading, without secrets.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/loop/polled_call.h"
#include "config/load.h"

namespace outrider {

struct RenewedLoad {
  LoadRequest load;
  std::vector<std::string> warnings = {};
};
/// A callback that builds the request for loading the configuration, as a new process would. It
/// runs on any thread, and may block.
using RenewLoad = std::function<RenewedLoad()>;

struct ConfigReading {
  RenewedLoad source;
  Config config;
  /// Maps a pipeline's name to the error for its first missing secret.
  std::map<std::string, Error> missing_secrets = {};
};

/// Returns the error, with the pipeline's name before its message.
Error of_pipeline(const std::string& name, Error error);

class ConfigFile {
 public:
  /// `load` must be safe to use on several threads at once.
  ConfigFile(LoadRequest load, RenewLoad renew, Config first, MonoTime now);

  /// Returns the configuration file's absolute path; empty if there is no file.
  const std::string& path() const { return path_; }
  bool can_reload() const { return renew_ != nullptr; }

  /// Rereads the file, and blocks.
  Result<PipelineConfig> read_pipeline(const std::string& name);

  DetachedCall<Result<ConfigReading>> read_for_reload(MonoTime now) const;
  /// Caches the configuration that a reload has read. If the file is a Debezium connector's, later
  /// reads reuse the outbox tables that this reload discovered.
  void adopt(const ConfigReading& reading);

  void look(MonoTime now);
  void turn(MonoTime now);
  std::optional<MonoTime> deadline() const;
  MonoTime seen_at() const { return seen_at_; }
  /// Returns the configuration as last read, or its error. Returns null if the path is not a
  /// regular file, since a pipe can be read only once.
  const Result<Config>* seen() const { return regular_ ? &seen_ : nullptr; }

 private:
  using Stamp = std::array<std::int64_t, 5>;
  struct Look {
    bool regular = true;
    std::optional<Stamp> stamp;
    std::optional<Result<Config>> config;  ///< The parsed file; unset if it was not reread.
  };

  static Look take_look(const LoadRequest& load, const std::string& path,
                        const std::optional<Stamp>& known);
  void remember(const Config& config);

  LoadRequest load_;
  const RenewLoad renew_;
  std::string path_;
  std::optional<DetachedCall<Look>> look_;
  bool look_wanted_ = false;
  bool regular_ = true;
  std::optional<Stamp> stamp_;
  Result<Config> seen_;
  MonoTime seen_at_;
};

}  // namespace outrider
