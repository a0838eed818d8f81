#include "postgres/replication/walsender_state.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string_view>

#include "base/text.h"
#include "postgres/client/connection.h"

namespace outrider {

// The idle walsender's waits (manual, "Wait Events"): in its main loop, for WAL to decode, for the
// client to take what was written.
WalsenderActivity activity_of(bool exists, const std::string& wait_event,
                              const std::string& wait_type) {
  if (!exists) return WalsenderActivity::gone;
  constexpr std::array<std::string_view, 5> kWaits = {
      "walsendermain", "walsenderwaitforwal", "walsenderwritedata", "clientread", "clientwrite"};
  if (std::ranges::count(kWaits, to_lower(wait_event)) > 0) return WalsenderActivity::waiting;
  const bool own_work = wait_type.empty() || wait_type == "IO" || wait_type == "LWLock";
  return own_work ? WalsenderActivity::working : WalsenderActivity::blocked;
}

// Received WAL that ends at the edge of a page may end within a record, which nobody can replay.
std::string WalsenderState::columns_sql(int pid) {
  return fmt::format(
      R"((SELECT pg_catalog.concat(
     wait_event_type, ':', wait_event, ':',
     CASE wait_event_type
       WHEN 'Lock' THEN pg_catalog.array_to_string(pg_catalog.pg_blocking_pids(pid), ', ')
     END)
   FROM pg_catalog.pg_stat_get_activity({pid})) AS wait,
  pg_catalog.current_setting('synchronized_standby_slots', true) AS awaited_standbys,
  CASE
    WHEN NOT pg_catalog.pg_is_in_recovery() THEN NULL
    WHEN {received} > {replayed} AND pg_catalog.pg_is_wal_replay_paused() THEN 'paused'
    WHEN {received} > {replayed}
        AND ({received} - '0/0') % pg_catalog.current_setting('wal_block_size')::integer > 0
      THEN 'behind'
    WHEN (pg_catalog.pg_stat_get_wal_receiver()).pid IS NULL THEN 'disconnected'
  END AS replay)",
      fmt::arg("pid", pid), fmt::arg("received", "pg_catalog.pg_last_wal_receive_lsn()"),
      fmt::arg("replayed", "pg_catalog.pg_last_wal_replay_lsn()"));
}

WalsenderState WalsenderState::read(const QueryResult& rows) {
  const std::string wait = rows.text(0, "wait");
  std::vector<std::string_view> parts = split_at(wait, ':');
  parts.resize(3);
  const std::string event(parts[1]);
  WalsenderState state{activity_of(!wait.empty(), event, std::string(parts[0])), event,
                       std::string(parts[2]), rows.text(0, "awaited_standbys")};
  const std::string replay = rows.text(0, "replay");
  if (replay == "paused") state.replay = ReplayTrouble::paused;
  if (replay == "behind") state.replay = ReplayTrouble::behind;
  if (replay == "disconnected") state.replay = ReplayTrouble::disconnected;
  return state;
}

Error WalsenderState::hold_up(int pid) const {
  switch (replay) {
    case ReplayTrouble::none:
      break;
    case ReplayTrouble::paused:
      return transient("this standby server has paused its replay of the WAL",
                       "run SELECT pg_wal_replay_resume() there", "REPLAY_PAUSED");
    case ReplayTrouble::behind:
      return transient("this standby server does not replay the WAL that it has received",
                       "look there for a conflicting query, and at recovery_min_apply_delay",
                       "REPLAY_BEHIND");
    case ReplayTrouble::disconnected:
      return transient("this standby server is not connected to its primary",
                       "check the primary, and primary_conninfo", "REPLAY_BEHIND");
  }
  if (wait_event == "WaitForStandbyConfirmation") {
    return transient(
        "PostgreSQL waits for the standbys in synchronized_standby_slots: " + awaited_standbys,
        "start the standby that is down, or take its slot out of that setting", "STANDBY_WAIT");
  }
  const std::string walsender = fmt::format("the walsender (process {})", pid);
  if (!lock_holders.empty()) {
    return caused_by(ErrorCause::lock,
                     transient(walsender + " waits for a lock of process " + lock_holders,
                               "end that transaction", kLockNotAvailable));
  }
  // No view tells a process that computes from one that was stopped meanwhile.
  if (activity == WalsenderActivity::working) {
    return transient(walsender + " is busy decoding, perhaps a transaction with many savepoints",
                     "wait while it uses CPU, since a new one would start that work again",
                     "NO_PROGRESS");
  }
  return transient(
      walsender + (activity == WalsenderActivity::blocked ? " waits for " + wait_event
                                                          : " neither sends nor answers"),
      "check that process and the network; SELECT pg_terminate_backend(" + std::to_string(pid) +
          ") loses no event",
      "NO_PROGRESS");
}

}  // namespace outrider
