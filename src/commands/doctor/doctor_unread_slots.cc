// Doctor's check 140: whether a slot of this pipeline lies unread on another host of source.dsn.
#include <array>
#include <vector>

#include "commands/doctor/doctor_input.h"
#include "postgres/replication/unread_slots.h"

namespace outrider {
namespace {

Outcome no_slot_lies_unread(const DoctorInput& in) {
  if (in.standbys.empty()) return skipped("source.dsn names no standby");
  const PrimaryPlace primary{in.server.platform == Platform::patroni, in.forks,
                             in.server.slot ? in.server.slot->confirmed_flush_lsn : Lsn()};
  std::vector<Error> unread;
  std::vector<std::string> unreachable;
  for (const StandbyFacts& standby : in.standbys) {
    if (standby.unreachable) unreachable.push_back(standby.address);
    if (!standby.slot || standby.slot->database != in.server.database) continue;
    const Trouble found =
        unread_slot(in.pipeline.source.slot, standby.address, *standby.slot, primary);
    if (found) unread.push_back(*found);
  }
  if (!unread.empty()) return as_warning(failed(unread, ""));
  if (!unreachable.empty()) return skipped("host \"" + unreachable.front() + "\" cannot be read");
  return passed("no standby has a slot of this pipeline that lies unread");
}

constexpr std::array kUnreadSlotRows = {
    CheckRow{140, "Other hosts", "unread slots", no_slot_lies_unread, Needs::server},
};

}  // namespace

std::span<const CheckRow> unread_slot_checks() { return kUnreadSlotRows; }

}  // namespace outrider
