// ConnectorSetting: one key of a connector's file, both as written and under Debezium's name.
//
// A key that Debezium would ignore stays in the list with a note that says why, so that every key
// of the file can be accounted for. Notes never include a setting's value. Pure.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace outrider {

inline constexpr std::size_t kConnectorSettingsMax = 1'000;

struct ConnectorSetting {
  std::string key;    ///< The normalised key, such as "slot.name".
  std::string value;  ///< The value as text, even for numbers and booleans.
  /// The key as written in the file, such as "debezium.source.slot.name". Empty if the setting is a
  /// default that the import added.
  std::string written;
  /// The setting's precedence: if a key is set under two spellings, the higher rank wins.
  int rank = 0;
  bool is_read = true;
  /// Why the import ignores this key, or a remark for the user on a key that it does use.
  std::string note = {};
  bool matters = false;  ///< Whether `note` is shown to the user as a warning.

  void warn(std::string what);
  void leave_out(std::string why, bool is_missed);
};

using ConnectorSettings = std::vector<ConnectorSetting>;

/// Returns the last setting that has this key and is not ignored, or null.
const ConnectorSetting* find_setting(const ConnectorSettings& settings, std::string_view key);

/// Appends a setting. A repeated key keeps its first position and takes the last value. Fails if
/// there are too many keys.
Result<> add_setting(ConnectorSettings& settings, ConnectorSetting setting);

/// Resolves duplicate keys: the highest `rank` wins, or the last setting among equals. The others
/// are flagged as ignored.
void keep_highest_ranks(ConnectorSettings& settings);

Error not_a_connector(const std::string& why);

}  // namespace outrider
