// LostSlot is what the receipts know of a pipeline's slot that is gone. Pure.
#pragma once

#include <optional>
#include <string>

#include "outrider/config/config.h"
#include "postgres/client/query_result.h"

namespace outrider {

struct LostSlot {
  std::string system_id;  ///< Empty if no relay has read the slot.
  std::string kind;

  /// Takes the rows of load_position_sql(). Nothing if the pipeline has no position, as after
  /// `teardown` or `forget-position`.
  static std::optional<LostSlot> take(const QueryResult& rows) {
    if (rows.rows.empty() || !rows.value(0, "position")) return std::nullopt;
    return LostSlot{rows.text(0, "system_id"), rows.text(0, "slot_kind")};
  }

  bool chooses_plugin(const SourceConfig& source) const {
    return source.plugin == PluginChoice::automatic && !kind.empty();
  }

  /// Sets what the user has left open, so that a new slot is of the same kind.
  void imitate(SourceConfig& source) const {
    if (chooses_plugin(source)) {
      source.plugin =
          kind.starts_with("wal2json") ? PluginChoice::wal2json : PluginChoice::pgoutput;
    }
    source.failover_slot |= kind.ends_with(" failover");
  }
};

}  // namespace outrider
