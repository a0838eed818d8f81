// What `outrider take-over` has to do with a slot, judged from the catalogue.
//
// A slot's plugin cannot be changed and a slot cannot be renamed, so it is copied to a spare slot
// and from there back to its own name. Which of the two exist says how far an earlier run came.
// Pure. Each error is a refusal before anything was changed.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "outrider/base/result.h"
#include "outrider/config/config.h"
#include "postgres/preflight/preflight.h"
#include "postgres/preflight/server_facts.h"

namespace outrider {

struct TakeOverFacts {
  ServerFacts server;  ///< As the relay's role sees it.
  ServerFacts admin;   ///< As the role that would create the publication sees it.
  std::optional<SlotFacts> spare;
  std::string new_slot_name;  ///< Empty: the slot keeps its name.
  std::optional<SlotFacts> new_slot;
};

struct TakeOverPlan {
  Plugin plugin = Plugin::pgoutput;
  std::string old_plugin;
  bool copies = false;
  /// The slot may hold changes that are older than the publication, which pgoutput cannot read.
  bool needs_point = false;
  bool failover = false;
  bool wal2json_would_do = false;  ///< wal2json needs no publication, and so no SafePoint.
  std::string publication_sql;     ///< Empty if the publication exists or is not needed.
  std::vector<OutboxFacts> tables;
  ServerFacts afterwards;  ///< With the slot as the relay will find it.
  std::vector<std::string> warnings;
};

/// `pipeline` must be a result of with_native_columns().
Result<TakeOverPlan> plan_take_over(const PipelineConfig& pipeline, const TakeOverFacts& facts);

/// Whether a relay that wants this plugin reads the slot as it is.
bool is_readable(const SlotFacts& slot, Plugin plugin, int version_num);

}  // namespace outrider
