// `outrider take-over`: hands a Debezium connector's slot over to the relay without losing events.
//
// The command first reports how the relay will differ from the connector, and refuses if the relay
// could not start afterwards. Only --prepare and --apply change anything. It never starts or stops
// the connector, but tells the user when to. It blocks, and may be killed at any moment and rerun.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "commands/shared/flags/command_line.h"
#include "config/load.h"

namespace outrider {

class ConnectorSource;

struct TakeOverFlags {
  std::string pipeline;  ///< The pipeline's name; required if there are several.
  std::string dsn;       ///< The connection for creating the publication; empty means source.dsn.
  std::string new_slot;  ///< A name for the converted slot; empty keeps the old name.
  bool prepare = false;  ///< If true, exit as soon as it is safe to stop the connector.
  bool apply = false;
  std::vector<int> ignored_checks;  ///< The numbers of doctor's checks to ignore.
  std::int64_t lock_timeout_ms = 500;
  /// How long the slot must stay inactive before the connector counts as stopped. Debezium restarts
  /// 10 s after an error.
  std::int64_t settle_seconds = 15;
  std::int64_t timeout_seconds = 0;  ///< The time limit of the take-over; 0 means none.
};

/// Runs the take-over. `connector` is the Debezium configuration that `request` loads, or null for
/// a native configuration.
Result<> take_over_command(const LoadRequest& request, const ConnectorSource* connector,
                           const TakeOverFlags& flags);

/// Adds the command, with its flags and help, to the command line.
void add_take_over(CLI::App& app, CommandLine& line);

}  // namespace outrider
