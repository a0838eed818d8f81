// A slot with our name can stay behind on a standby, as on the former primary after a switchover.
//
// Nobody reads it there, so it retains WAL without end. This file has the rule that tells such a
// slot from a maintained copy, and the watch that applies it to the hosts of source.dsn while the
// relay streams. Nothing here drops a slot, which may hold the only copy of a gap's events.
// Thread: loop. Errors: none; a host that does not answer is asked again in the next round.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "postgres/client/conninfo.h"
#include "postgres/client/side_connection.h"
#include "postgres/preflight/server_facts.h"
#include "postgres/preflight/wal_context.h"

namespace outrider {

/// What the rule needs to know of the primary.
struct PrimaryPlace {
  bool is_under_patroni = false;
  std::map<std::uint32_t, Lsn> forks;
  Lsn slot_lsn;  ///< Invalid if the primary has no slot.
};

/// The warning about `other`, a standby's slot, if nothing reads or advances it.
Trouble unread_slot(const std::string& name, const std::string& address, const SlotFacts& other,
                    const PrimaryPlace& primary);

class UnreadSlotWatch {
 public:
  UnreadSlotWatch(EventLoop& loop, const WalSettings& settings, DsnProvider dsn);

  /// Call it only while the relay streams from `slot`, which is confirmed up to `confirmed`.
  void drive(const OpenedSlot& slot, Lsn confirmed, Now now);
  std::optional<MonoTime> deadline() const;
  /// The stream has ended. The next one, perhaps from another server, begins a new round.
  void rest();

  /// By the address of the host.
  const std::map<std::string, Error>& found() const { return found_; }

 private:
  Result<> ask(const PrimaryPlace& primary, const std::string& database, Now now);
  void end_visit(const Trouble& finding);

  const WalSettings& settings_;
  const DsnProvider dsn_;
  std::vector<DsnHost> hosts_;  ///< Those that this round has yet to ask, the present one last.
  SideConnection connection_;
  MonoTime next_round_{};
  std::map<std::string, Error> found_;
};

}  // namespace outrider
