#include "service/daemon/config_file.h"

#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include <fmt/format.h>

#include "service/pipeline/pipeline_check.h"
#include "service/pipeline/polled_overlap.h"

namespace outrider {
namespace {

Result<Config> read_again(LoadRequest request) {
  request.may_wait = false;
  OUTRIDER_TRY(LoadedConfig loaded, load_config(request));
  return std::move(loaded.config);
}

/// Validates a pipeline's settings without connecting, and fails on the first problem. Missing
/// secrets do not fail the call: the successful result then holds the error for the first of them.
Result<std::optional<Error>> checked_pipeline(const PipelineConfig& pipeline) {
  PipelineCheck check = check_pipeline(pipeline);
  if (!check.problems.empty()) {
    return fail(of_pipeline(pipeline.name, std::move(check.problems.front())));
  }
  return check.missing_secrets.empty() ? std::nullopt
                                       : std::optional(std::move(check.missing_secrets.front()));
}

Result<ConfigReading> checked_reading(RenewedLoad source) {
  OUTRIDER_TRY(Config config, read_again(source.load));
  OUTRIDER_TRY(check_polled_tables_apart(config));
  ConfigReading reading{std::move(source), std::move(config)};
  for (const PipelineConfig& pipeline : reading.config.pipelines) {
    OUTRIDER_TRY(std::optional<Error> missing, checked_pipeline(pipeline));
    if (missing) {
      reading.missing_secrets.emplace(pipeline.name, std::move(*missing));
    }
  }
  return reading;
}

}  // namespace

Error of_pipeline(const std::string& name, Error error) {
  error.message = fmt::format("pipeline \"{}\": {}", name, error.message);
  return error;
}

ConfigFile::ConfigFile(LoadRequest load, RenewLoad renew, Config first, MonoTime now)
    : load_(std::move(load)),
      renew_(std::move(renew)),
      path_(config_file_of(load_).value_or("")),
      seen_(std::move(first)),
      seen_at_(now) {
  std::error_code failed;
  if (const auto absolute = std::filesystem::absolute(path_, failed); !failed) {
    path_ = absolute.string();
  }
  regular_ = std::filesystem::is_regular_file(path_, failed);
}

Result<PipelineConfig> ConfigFile::read_pipeline(const std::string& name) {
  OUTRIDER_TRY(Config fresh, read_again(load_));
  remember(fresh);
  const auto found = std::ranges::find(fresh.pipelines, name, &PipelineConfig::name);
  if (found == fresh.pipelines.end()) {
    return fail(ErrorKind::configuration,
                fmt::format("the configuration no longer has a pipeline named \"{}\"", name),
                "put it back, or run outrider reload to remove it");
  }
  OUTRIDER_TRY(checked_pipeline(*found));
  return std::move(*found);
}

DetachedCall<Result<ConfigReading>> ConfigFile::read_for_reload(MonoTime now) const {
  return {[renew = renew_] { return checked_reading(renew()); }, now};
}

void ConfigFile::adopt(const ConfigReading& reading) {
  load_ = reading.source.load;
  remember(reading.config);
}

/// Caches `config` as the configuration file's current content. Restarts any background read of the
/// file, which might otherwise overwrite the cache with an older version.
void ConfigFile::remember(const Config& config) {
  seen_ = config;
  stamp_.reset();
  look_wanted_ = look_wanted_ || look_;
  look_.reset();
}

ConfigFile::Look ConfigFile::take_look(const LoadRequest& load, const std::string& path,
                                       const std::optional<Stamp>& known) {
  Look look;
  if (struct stat info{}; ::stat(path.c_str(), &info) == 0) {
    look.regular = S_ISREG(info.st_mode);
    look.stamp = {static_cast<std::int64_t>(info.st_dev), static_cast<std::int64_t>(info.st_ino),
                  info.st_size, info.st_ctim.tv_sec, info.st_ctim.tv_nsec};
  }
  if (look.regular && (!known || look.stamp != known)) {
    look.config = read_again(load);
  }
  return look;
}

void ConfigFile::look(MonoTime now) {
  if (path_.empty() || !can_reload()) {
    seen_at_ = now;
    return;
  }
  look_wanted_ = true;
  turn(now);
}

void ConfigFile::turn(MonoTime now) {
  if (std::optional<Look> done = look_ ? look_->poll(now) : std::nullopt) {
    seen_at_ = look_->begun_at();
    look_.reset();
    regular_ = done->regular;
    if (done->config) {
      seen_ = std::move(*done->config);
      // An invalid file is always reread, because the fix may be in another file that it refers to.
      stamp_ = seen_ ? done->stamp : std::nullopt;
    }
  }
  if (!look_ && std::exchange(look_wanted_, false)) {
    look_.emplace(
        [load = load_, path = path_, known = stamp_] { return take_look(load, path, known); }, now);
  }
}

std::optional<MonoTime> ConfigFile::deadline() const {
  if (look_) {
    return look_->deadline();
  }
  return look_wanted_ ? std::optional(seen_at_) : std::nullopt;
}

}  // namespace outrider
