// `outrider take-over`: makes a connector's slot one that the relay reads, without losing an event.
//
// First it reports what will differ, and refuses if the relay could not start afterwards. Only
// --prepare and --apply change anything. It never starts or stops the connector: it says when to.
// Blocks; it may be killed at any moment and run again.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "outrider/base/result.h"
#include "outrider/config/load.h"

namespace outrider {

class ConnectorSource;

struct TakeOverFlags {
  std::string pipeline;  ///< Needed if the configuration has several.
  std::string dsn;       ///< For the publication; empty: source.dsn.
  std::string new_slot;  ///< Empty: the slot keeps its name.
  bool prepare = false;  ///< End when the connector may be stopped.
  bool apply = false;
  std::vector<int> ignored_checks;  ///< The numbers of doctor's checks to ignore.
  std::int64_t lock_timeout_ms = 500;
  std::int64_t settle_seconds = 15;  ///< Debezium restarts 10 s after an error.
  std::int64_t timeout_seconds = 0;  ///< 0: none.
};

/// `connector` is the source that `request` loads from, or null for a native configuration.
Result<> take_over_command(const LoadRequest& request, const ConnectorSource* connector,
                           const TakeOverFlags& flags);

}  // namespace outrider
