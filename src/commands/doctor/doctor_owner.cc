// Doctor's checks 150 and 151: whether the slot or the polled tables are this pipeline's and
// ready for it, and whether the relay that holds the slot has the same configuration.
#include <array>

#include "commands/doctor/doctor_input.h"
#include "postgres/peers/slot_inquiry.h"
#include "postgres/peers/unfinished_setup.h"

namespace outrider {
namespace {

Outcome is_the_owner(const DoctorInput& in) {
  if (in.owner.refusal) return failed(in.owner.refusal->message, in.owner.refusal->hint);
  if (in.owner.awaits_setup) {
    const Error wait = unfinished_setup_error(in.pipeline.source);
    return failed(wait.message, wait.hint);
  }
  if (in.owner.is_kept) return passed("no other pipeline owns the slot or the polled tables");
  return skipped(
      "the role cannot use the table outrider.owners, so a second pipeline may go unnoticed; "
      "outrider init --with relays --apply prepares it");
}

Outcome pair_agrees(const DoctorInput& in) {
  if (in.owner.differences.empty()) {
    return passed("no relay that holds the slot has announced another configuration");
  }
  const Error warning = disagreement_warning(in.owner.differences);
  return warned(warning.message, warning.hint);
}

constexpr std::array kOwnerRows = {
    CheckRow{150, "Owner", "owner", is_the_owner, Needs::server},
    CheckRow{151, "Owner", "pair agrees", pair_agrees, Needs::slot},
};

}  // namespace

std::span<const CheckRow> owner_checks() { return kOwnerRows; }

}  // namespace outrider
