// Doctor's check 69: validates the checkpoint table, which pipelines with a non-Kafka sink use.
#include <array>
#include <utility>

#include "commands/admin_session.h"
#include "commands/doctor/doctor_input.h"
#include "outrider/relay/slot_judge.h"
#include "postgres/checkpoints/checkpoint_commands.h"

namespace outrider {
namespace {

SlotIdentity doctors_slot(const DoctorInput& in) {
  return {in.system_id, in.server.database, in.pipeline.source.slot, 0};
}

Result<std::optional<StoredPosition>> ask_checkpoint_table(const DoctorInput& in) {
  OUTRIDER_TRY(const auto session, open_dsn(checkpoint_dsn(in.pipeline),
                                            {.application_name = "outrider_doctor",
                                             .dsn_name = checkpoint_dsn_name(in.pipeline)}));
  OUTRIDER_TRY(check_checkpoint_table(*session));
  return read_checkpoint(*session, doctors_slot(in), in.pipeline.source.name);
}

/// Compares the slot with the checkpoint, the relay's stored copy of the slot's position. If the
/// slot is ahead, events may be lost. A running relay cannot cause that result, because it never
/// confirms past its checkpoint and doctor read the slot first.
Outcome compare_with_slot(const DoctorInput& in, const StoredPosition& stored) {
  const bool recreates = in.pipeline.delivery.on_slot_lost == OnSlotLost::recreate;
  const auto lost = [&](std::string found, std::string note) {
    return recreates ? warned(std::move(found), std::move(note))
                     : failed(std::move(found), std::move(note));
  };
  if (!in.system_id.empty()) {
    if (auto same = check_same_cluster(doctors_slot(in), stored, in.pipeline.sink()); !same) {
      return lost(same.error().message, same.error().hint);
    }
  }
  const std::optional<SlotFacts>& slot = in.server.slot;
  if (stored.point.snapshot == kSnapshotPending ||
      (slot && slot->confirmed_flush_lsn <= stored.point.lsn)) {
    return passed("outrider.checkpoints fits the slot");
  }
  return lost(std::string(slot ? "the slot is ahead of" : "the slot is missing, but has") +
                  " its checkpoint: rows committed after " + stored.flushed.to_string() +
                  " may be missing",
              "see docs/operations/troubleshooting.md, \"Lost slot\"");
}

Outcome checkpoint_table_fits(const DoctorInput& in) {
  if (!uses_checkpoint_table(in.pipeline)) {
    return skipped(in.pipeline.source.mode == SourceMode::polling ? "source.mode is polling"
                                                                  : "delivery.witness is false");
  }
  if (!in.checkpoint) return failed(in.checkpoint.error());
  if (!*in.checkpoint) return passed("no checkpoint yet: the first start adopts the slot");
  return compare_with_slot(in, **in.checkpoint);
}

constexpr std::array kCheckpointRows = {
    CheckRow{69, "Checkpoints", "checkpoint table", checkpoint_table_fits, Needs::server},
};

}  // namespace

void read_checkpoint_table(DoctorInput& in) {
  if (uses_checkpoint_table(in.pipeline) && in.has_server()) {
    in.checkpoint = ask_checkpoint_table(in);
  }
}

std::span<const CheckRow> checkpoint_checks() { return kCheckpointRows; }

}  // namespace outrider
