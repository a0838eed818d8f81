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

#include "outrider/config/load.h"
#include "outrider/loop/detached_call.h"

namespace outrider {

struct RenewedLoad {
  LoadRequest load;
  std::vector<std::string> warnings = {};
};
/// Prepares the loading as a new process would. It runs on any thread, and may block.
using RenewLoad = std::function<RenewedLoad()>;

struct ConfigReading {
  RenewedLoad source;
  Config config;
  /// The first missing secret of each pipeline, by pipeline name.
  std::map<std::string, Error> missing_secrets = {};
};

/// The error, with the pipeline's name before its message.
Error of_pipeline(const std::string& name, Error error);

class ConfigFile {
 public:
  /// `load` must be safe to use on several threads at once.
  ConfigFile(LoadRequest load, RenewLoad renew, Config first, MonoTime now);

  /// The absolute path, or empty if there is no configuration file.
  const std::string& path() const { return path_; }
  bool can_reload() const { return renew_ != nullptr; }

  /// These two block while they read. read_all() validates every pipeline.
  Result<Config> read_all();
  Result<PipelineConfig> read_pipeline(const std::string& name);

  DetachedCall<Result<ConfigReading>> read_for_reload(MonoTime now) const;
  /// Makes later reads use the tables that `reading` found for a connector's file.
  void adopt(const ConfigReading& reading);

  void look(MonoTime now);
  void turn(MonoTime now);
  std::optional<MonoTime> deadline() const;
  MonoTime seen_at() const { return seen_at_; }
  /// The file as last read. Null unless it is a regular file, since a pipe can be read only once.
  const Result<Config>* seen() const { return regular_ ? &seen_ : nullptr; }

 private:
  using Stamp = std::array<std::int64_t, 5>;
  struct Look {
    bool regular = true;
    std::optional<Stamp> stamp;
    std::optional<Result<Config>> config;  ///< Unset if the file was not read.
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
