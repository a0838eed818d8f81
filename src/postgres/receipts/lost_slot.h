// LostSlot is what the receipts or the checkpoint know of a pipeline's slot that is gone.
//
// A checkpoint has the slot's kind, and the note "lost" or "replaced" from the beginning of a
// replacement until a relay streams again. `teardown` removes all of that. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "config/config.h"
#include "core/ports/position.h"
#include "postgres/catalog/catalog_state.h"
#include "postgres/client/query_result.h"

namespace outrider {

/// The same text as slot_kind_sql() gives.
inline std::string slot_kind_text(const std::string& plugin, bool failover) {
  return failover ? plugin + " failover" : plugin;
}

struct LostSlot {
  /// How far the replacement before a stop has come.
  enum class Note : std::uint8_t { none, lost, replaced };

  std::string system_id;  ///< Empty if no relay has read the slot.
  std::string kind;
  std::uint32_t timeline = 0;
  Lsn position = {};
  Note note = Note::none;

  /// Takes the rows of load_position_sql(). Nothing if the pipeline has no position, as after
  /// `teardown` or `forget-position`.
  static std::optional<LostSlot> take(const QueryResult& rows) {
    if (rows.rows.empty() || !rows.value(0, "position")) return std::nullopt;
    LostSlot slot{rows.text(0, "system_id"), rows.text(0, "slot_kind"),
                  static_cast<std::uint32_t>(rows.number(0, "timeline").value_or(0)),
                  Lsn::parse(rows.text(0, "position")).value_or(Lsn())};
    if (rows.is_true(0, "was_lost")) slot.note = Note::lost;
    if (rows.is_true(0, "was_replaced")) slot.note = Note::replaced;
    return slot;
  }

  static LostSlot of(const StoredPosition& stored) {
    const CatalogState state = CatalogState::decode(stored.catalog);
    LostSlot slot{stored.identity.system_id, state.slot_kind, stored.identity.timeline,
                  stored.flushed};
    if (state.slot_note == "lost") slot.note = Note::lost;
    if (state.slot_note == "replaced") slot.note = Note::replaced;
    return slot;
  }

  /// Returns a checkpoint's catalog text with this kind and note.
  std::string noted_in(const std::string& catalog) const {
    CatalogState state = CatalogState::decode(catalog);
    state.slot_kind = kind;
    state.slot_note = note == Note::none ? "" : note == Note::lost ? "lost" : "replaced";
    return state.encode();
  }

  bool has_wal2json() const { return kind.starts_with("wal2json"); }
  bool is_failover() const { return kind.ends_with(" failover"); }

  bool chooses_plugin(const SourceConfig& source) const {
    return source.plugin == PluginChoice::automatic && !kind.empty();
  }
  bool chooses_failover(const SourceConfig& source) const {
    return !source.names_failover_slot && is_failover();
  }

  /// Sets what the user has left open, so that a new slot is of the same kind.
  void imitate(SourceConfig& source) const {
    if (chooses_plugin(source)) {
      source.plugin = has_wal2json() ? PluginChoice::wal2json : PluginChoice::pgoutput;
    }
    source.failover_slot |= chooses_failover(source);
  }
};

}  // namespace outrider
