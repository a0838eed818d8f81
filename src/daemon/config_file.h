// ConfigFile: reads a running process's configuration again, with its flags and environment.
//
// A reload and the status read on a thread of their own, so that a large file, a slow disk or the
// database behind a connector's file holds up no pipeline. The status parses the file only when it
// has been written since the last look. Thread: loop. Errors: those of loading, without secrets.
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
  std::map<std::string, Error> missing_secrets = {};  ///< The first of each pipeline, by its name.
};

/// The error, with the pipeline's name before its message.
Error of_pipeline(const std::string& name, Error error);

class ConfigFile {
 public:
  /// `load` must be safe to use on several threads at once.
  ConfigFile(LoadRequest load, RenewLoad renew, Config first, MonoTime now);

  /// Absolute; empty if flags and environment are all there is.
  const std::string& path() const { return path_; }
  bool can_reload() const { return renew_ != nullptr; }

  /// These two block for the time of the reading. The first checks every pipeline.
  Result<Config> read_all();
  Result<PipelineConfig> read_pipeline(const std::string& name);

  DetachedCall<Result<ConfigReading>> read_for_reload(MonoTime now) const;
  /// Later readings use the tables that this one has found for a connector's file.
  void adopt(const ConfigReading& reading);

  void look(MonoTime now);
  void turn(MonoTime now);
  std::optional<MonoTime> deadline() const;
  MonoTime seen_at() const { return seen_at_; }
  /// Null if it is no regular file, such as a pipe, which can be read only once.
  const Result<Config>* seen() const { return regular_ ? &seen_ : nullptr; }

 private:
  using Stamp = std::array<std::int64_t, 5>;
  struct Look {
    bool regular = true;
    std::optional<Stamp> stamp;
    std::optional<Result<Config>> config;  ///< Nothing: it was not read.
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
