// Advice that depends on who runs the server: Patroni, a managed service, or its own administrator.
//
// Managed services reject ALTER SYSTEM, and Patroni overrides it with command-line options. The
// `run`, `init` and `doctor` commands all take their hints from here. Pure; no function fails.
#pragma once

#include <string>

#include "postgres/client/advice.h"
#include "postgres/preflight/server_facts.h"

namespace outrider {

struct ServerSetting {
  std::string name;
  std::string value;
  bool needs_restart = true;
};

/// Returns the command that changes a server setting: SQL, a shell command under Patroni, or an
/// empty string on a managed service.
std::string setting_command(const ServerFacts& facts, const ServerSetting& change);

/// Returns a sentence that tells the user how to change the setting on this platform.
Advice setting_hint(const ServerFacts& facts, const ServerSetting& change);

/// Returns the statement that lets the connected role replicate.
std::string grant_replication_sql(const ServerFacts& facts);

/// Returns the shell command that lists an ordinary logical slot under Patroni's `slots:`. Patroni
/// drops a slot that is not listed, and replaces one whose database or plugin differs from the
/// entry.
std::string patroni_keep_slot_command(const ServerFacts& facts, const std::string& slot,
                                      const std::string& plugin);

/// Returns the shell command that makes PostgreSQL itself copy failover slots in a Patroni cluster.
std::string patroni_sync_slots_command(const ServerFacts& facts);

/// Returns the shell command that turns an inactive slot into a failover slot.
std::string make_failover_slot_command(const ServerFacts& facts, const std::string& slot);

}  // namespace outrider
