#include "commands/shared/losses/recorded_losses.h"

#include <optional>
#include <utility>

#include "commands/shared/database/admin_session.h"
#include "commands/shared/database/checkpoint_place.h"
#include "commands/shared/losses/loss_check.h"
#include "core/model/slot_loss.h"
#include "postgres/gaps/gap_diagnosis.h"

namespace outrider {
namespace {

constexpr char kRecordReaderName[] = "outrider_losses";

Result<std::optional<StoredPosition>> read_own_checkpoint(const PipelineConfig& pipeline,
                                                          const SlotIdentity& identity) {
  if (!pipeline.delivery.witness) return std::nullopt;
  OUTRIDER_TRY(const auto place, checkpoint_place_of(pipeline));
  return place->read(identity);
}

RecordedLoss loss_of_slot(const Damage& damage) {
  const Error loss = with_record(
      transient(damage.slot_diagnosis, damage.is_other_server ? kAdoptAdvice : kRepairAdvice),
      {.may_be_torn_down = is_torn_down(damage.checkpoint)});
  return {"", loss.message, loss.hint};
}

Lsn confirmed_position(const ServerFacts& server) {
  return server.slot ? server.slot->confirmed_flush_lsn : Lsn();
}

}  // namespace

Result<RecordedLosses> read_recorded_losses(const PipelineConfig& pipeline) {
  RecordedLosses found;
  if (pipeline.source.mode == SourceMode::polling) return found;
  const std::string& slot = pipeline.source.slot;
  OUTRIDER_TRY(const auto session,
               open_dsn(pipeline.source.dsn, {.application_name = kRecordReaderName}));
  OUTRIDER_TRY(const ServerFacts before, read_server(*session, kRecordReaderName, slot));
  const auto stored =
      read_own_checkpoint(pipeline, {system_identifier_of(*session), before.database, slot});
  if (!stored) found.checkpoint = stored.error();
  // A trial would hold the slot, which a starting relay may want.
  OUTRIDER_TRY(const Damage damage,
               examine_damage(*session, pipeline, stored.value_or(std::nullopt), SlotUse::none));
  OUTRIDER_TRY(const ServerFacts after, read_server(*session, kRecordReaderName, slot));
  found.is_slot_read = after.slot && after.slot->active;
  // A relay may have moved the slot beyond the checkpoint since that was read.
  const bool has_stood_still = confirmed_position(before) == confirmed_position(after);
  if (!damage.slot_loss.empty() &&
      (has_stood_still || damage.contents.recovery.gap_from.is_valid())) {
    found.losses.push_back(loss_of_slot(damage));
  }
  for (const Gap& gap : damage.contents.gaps) {
    if (!gap.is_accepted)
      found.losses.push_back({gap.table, gap_message(gap), gap_remedy(gap).text});
  }
  return found;
}

}  // namespace outrider
