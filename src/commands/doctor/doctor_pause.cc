// Doctor's check 130: whether a pause is stored for the pipeline, and whether one could be.
#include <array>

#include "commands/doctor/doctor_input.h"
#include "commands/shared/losses/kept_pause.h"

namespace outrider {
namespace {

Outcome no_pause_is_stored(const DoctorInput& in) {
  if (in.pipeline.source.mode != SourceMode::wal || in.server.in_recovery) {
    return skipped("only a pipeline that streams from a primary can store a pause");
  }
  if (!in.is_paused.has_value()) {
    return skipped(
        "the role has no table outrider.pauses, so pause --keep is refused, and a replay can bring "
        "back a discarded event; outrider init --with relays --apply prepares both");
  }
  if (!*in.is_paused) return passed("the pipeline is not paused for all relays");
  return warned("the pipeline is paused for all relays: its events wait, and its slot retains WAL",
                "run \"outrider resume\" on any of its running relays");
}

constexpr std::array kPauseRows = {
    CheckRow{130, "Pause", "stored pause", no_pause_is_stored, Needs::server},
};

}  // namespace

Result<> read_stored_pause(SqlSession& session, DoctorInput& in) {
  if (in.pipeline.source.mode != SourceMode::wal) return {};
  OUTRIDER_TRY(in.is_paused, has_kept_pause(session, in.pipeline.source.slot));
  return {};
}

std::span<const CheckRow> pause_checks() { return kPauseRows; }

}  // namespace outrider
