// Plans the steps of `outrider take-over` for a slot, from the state of the system catalogues.
//
// PostgreSQL can neither change a slot's plugin nor rename a slot, so the slot is copied to a spare
// name and then back to its own. The progress of an interrupted run is inferred from which of the
// two slots exist. Planning is pure, so an error here means that nothing was changed.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "config/config.h"
#include "postgres/preflight/preflight.h"
#include "postgres/preflight/server_facts.h"

namespace outrider {

struct TakeOverFacts {
  ServerFacts server;  ///< The catalogue as the relay's role sees it.
  ServerFacts admin;   ///< The catalogue as seen by the role that creates the publication.
  std::optional<SlotFacts> spare;
  std::string new_slot_name;  ///< A name for the converted slot; empty keeps the old name.
  std::optional<SlotFacts> new_slot;
};

struct TakeOverPlan {
  Plugin plugin = Plugin::pgoutput;
  std::string old_plugin;
  bool copies = false;
  /// True if the Debezium connector must keep running until the slot is past all changes written
  /// before the publication existed, because pgoutput cannot decode those changes.
  bool needs_point = false;
  bool failover = false;
  /// True if the relay could use wal2json instead of pgoutput. Hints then suggest wal2json when the
  /// publication is missing or newer than the slot's position, since wal2json needs no publication.
  bool wal2json_would_do = false;
  /// The SQL that creates the publication; empty if it exists or is not needed.
  std::string publication_sql;
  std::vector<OutboxFacts> tables;
  ServerFacts afterwards;  ///< The expected state of the server after the take-over.
  std::vector<std::string> warnings;
};

/// Plans the take-over, or fails with the reason why it is impossible. The caller must have applied
/// with_native_columns() to `pipeline`.
Result<TakeOverPlan> plan_take_over(const PipelineConfig& pipeline, const TakeOverFacts& facts);

/// Whether a relay that uses `plugin` can read the slot without converting it.
bool is_readable(const SlotFacts& slot, Plugin plugin, int version_num);

}  // namespace outrider
