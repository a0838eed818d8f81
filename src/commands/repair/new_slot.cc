#include "commands/repair/new_slot.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "commands/repair/repair_plan.h"
#include "commands/repair/slot_holder.h"
#include "commands/shared/database/admin_session.h"
#include "commands/shared/database/checkpoint_place.h"
#include "postgres/client/lock_watch.h"
#include "postgres/recovery/slot_replacer.h"
#include "postgres/replication/wal_source.h"
#include "service/pipeline/dsn_provider.h"

namespace outrider {
namespace {

Result<> amend_catalog(const PipelineConfig& config, const SlotIdentity& here,
                       StoredPosition& known, const std::function<void(CatalogState&)>& change) {
  const auto amendment = [&change, lost_at = known.flushed](StoredPosition& stored) {
    if (stored.flushed != lost_at) return false;  // A relay has got further meanwhile.
    CatalogState catalog = CatalogState::decode(stored.catalog);
    change(catalog);
    stored.catalog = catalog.encode();
    // A checkpoint of record 1 runs ahead by a margin, within which the new slot could begin.
    if (!stored.exactly_once) stored.point.lsn = std::min(stored.point.lsn, stored.flushed);
    return true;
  };
  OUTRIDER_TRY(const auto place, checkpoint_place_of(config));
  OUTRIDER_TRY(place->amend(here, amendment));
  amendment(known);
  return {};
}

Result<> serve_checkpoint(SlotReplacer& replacer, const PipelineConfig& config,
                          const SlotIdentity& here, std::optional<StoredPosition>& checkpoint) {
  if (!checkpoint || replacer.state() == SlotReplacement::State::needs_checkpoint) {
    replacer.take_checkpoint(checkpoint);
    return {};
  }
  const auto note = [noted = CatalogState::decode(replacer.catalog())](CatalogState& catalog) {
    catalog.slot_kind = noted.slot_kind;
    catalog.slot_note = noted.slot_note;
  };
  OUTRIDER_TRY(amend_catalog(config, here, *checkpoint, note));
  replacer.catalog_stored();
  return {};
}

}  // namespace

Result<bool> make_missing_slot(SqlSession& session, const PipelineConfig& config,
                               const SlotIdentity& here, Damage& damage, verify::Activity& activity,
                               std::chrono::seconds timeout) {
  using State = SlotReplacement::State;
  OUTRIDER_TRY(const ServerFacts server,
               read_server(session, "outrider_repair", config.source.slot));
  if (damage.slot_loss.empty() || (server.slot && !server.slot->is_invalidated())) return false;
  // Without a recovery, only this id tells which rows can go ahead of the new slot. It is stored,
  // since a repair that is run again after a crash or a question needs it too.
  if (!can_recover(config, damage)) {
    if (!damage.checkpoint) return false;
    OUTRIDER_TRY(const std::uint32_t xmin, read_slot_xmin(session, config.source.slot, 0));
    OUTRIDER_TRY(amend_catalog(config, here, *damage.checkpoint,
                               [xmin](CatalogState& catalog) { catalog.slot_xmin = xmin; }));
  }
  ConnectionOptions options = walsender_options(config.source, dsn_provider(config.source.dsn));
  options.on_lock_wait = print_lock_wait;
  SlotReplacer replacer(libpq_connector(activity.loop(), std::move(options)), config,
                        [](const SourceNote&) {});
  replacer.insist();
  replacer.begin(damage.checkpoint);
  activity.begin("making a new slot, which waits for open transactions to end");
  for (const MonoTime end = activity.now().mono + timeout; replacer.state() != State::idle;) {
    if (activity.now().mono >= end) {
      return fail(repair_stalled("the new slot waits for an open transaction, or for the server"));
    }
    if (replacer.state() == State::busy) {
      replacer.drive(activity.now());
      OUTRIDER_TRY(
          activity.wait(replacer.state() == State::busy ? replacer.deadline() : MonoTime{}));
    } else {
      OUTRIDER_TRY(serve_checkpoint(replacer, config, here, damage.checkpoint));
    }
  }
  activity.clear_progress();
  return replacer.new_slot().is_valid();
}

}  // namespace outrider
