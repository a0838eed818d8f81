// The data that WalSource's components share: its settings, and facts about the opened slot.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>

#include "config/config.h"
#include "core/ports/position.h"
#include "postgres/client/notes.h"
#include "postgres/preflight/preflight.h"

namespace outrider {

struct WalSettings {
  SourceConfig source;
  OutboxConfig outbox;
  RouteConfig route;
  NoteSink note;
  bool dry_run = false;
  bool replaces_lost_slot = false;  ///< If the pipeline has receipts on that server.
  bool recreates_slot = false;      ///< delivery.on_slot_lost is `recreate`.
};

struct OpenedSlot {
  StartPlan plan;
  SlotIdentity identity;
  /// Maps each ancestor of the server's timeline to the LSN at which it ended.
  std::map<std::uint32_t, Lsn> forks;
  Lsn server_wal_end;  ///< The end of the server's WAL when the replication connection was made.
  std::string server_started;  ///< The text of pg_postmaster_start_time().
  Lsn restart_lsn;
  /// The position passed to START_REPLICATION, or the consistent point once that proves later.
  Lsn start_lsn;
  Lsn consistent_point;  ///< Invalid if the server has named none.
  /// Transactions that were open at the consistent point may lack their earlier rows.
  bool cuts_transactions = false;
  int walsender_pid = 0;
  bool in_recovery = false;
  bool waited = false;  ///< True if the relay waited for another process to release the slot.
  bool follows_another = false;  ///< True if that process was not its own former WAL sender.
  bool created = false;          ///< True if this connection attempt created the slot.
  bool decoded = true;  ///< True if the server has decoded a transaction from the slot before.
  bool has_receipts = false;  ///< True if the role can use the tables of the receipts here.
  bool streams_open_transactions = false;
  bool skips_empty_transactions = false;  ///< By an option of wal2json 2.7.
  bool is_replaceable =
      false;  ///< True if the slot is missing, and receipts tell what it has sent.

  /// No stream of this slot can bring an earlier commit.
  Lsn first_lsn() const { return std::max(plan.confirmed_flush_lsn, consistent_point); }

  std::optional<Lsn> fork_of(std::uint32_t timeline) const {
    const auto fork = forks.find(timeline);
    return fork == forks.end() ? std::nullopt : std::optional(fork->second);
  }
};

}  // namespace outrider
