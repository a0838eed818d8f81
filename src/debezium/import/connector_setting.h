// ConnectorSetting: one key of a connector's file, on its way from the file's form to Debezium's.
//
// A key that Debezium would not read stays in the list with the reason, so that every key of the
// file can be accounted for. Pure. Notes never hold a value.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "outrider/base/result.h"

namespace outrider {

inline constexpr std::size_t kConnectorSettingsMax = 1'000;

struct ConnectorSetting {
  std::string key;    ///< "slot.name"
  std::string value;  ///< Numbers and booleans as their text.
  /// As in the file: "debezium.source.slot.name". Empty for a default that the form implies.
  std::string written;
  int rank = 0;  ///< If a key has two spellings, the higher rank wins.
  bool is_read = true;
  std::string note = {};  ///< Why the key is ignored, or a remark on a key that is read.
  bool matters = false;   ///< The note is a warning.

  void warn(std::string what);
  void leave_out(std::string why, bool is_missed);
};

using ConnectorSettings = std::vector<ConnectorSetting>;

/// Returns the last setting with this key and `is_read`, or null.
const ConnectorSetting* find_setting(const ConnectorSettings& settings, std::string_view key);

/// A key written twice keeps its first place and its last value. Errors: too many keys.
Result<> add_setting(ConnectorSettings& settings, ConnectorSetting setting);

/// Leaves out each setting whose key comes again with a higher rank, or later with the same.
void keep_highest_ranks(ConnectorSettings& settings);

Error not_a_connector(const std::string& why);

}  // namespace outrider
