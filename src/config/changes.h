// Changes: which options differ between two configurations, and which of these a reload applies.
//
// Follows the table of options; a pipeline is known by its name. Values are never shown, since one
// may be a secret. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "config/config.h"

namespace outrider {

struct SettingChange {
  std::string path;      ///< "log.level"
  bool reloads = false;  ///< False: counts from the next start.
};

/// The paths of the changes that apply without a stop, or of the others.
std::vector<std::string> paths_of(const std::vector<SettingChange>& changes, bool reloads);

struct PipelineChange {
  /// adjusted: only settings that apply without a stop have changed.
  enum class Kind : std::uint8_t { unchanged, adjusted, restarted, added, removed };

  std::string name;
  Kind kind = Kind::unchanged;
  std::vector<std::string> settings = {};  ///< "route.topic"

  bool starts() const { return kind == Kind::restarted || kind == Kind::added; }
};

struct ConfigChanges {
  std::vector<SettingChange> process;
  std::vector<PipelineChange> pipelines;  ///< All of the newer one, then those that it lacks.

  bool any() const;
};

/// By value: the rows of the table want something they could write to.
ConfigChanges compare_configs(Config before, Config after);

}  // namespace outrider
