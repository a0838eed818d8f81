// SQL about the tables of sql/relays.sql, which the relay, `init` and `teardown` share. The
// expressions need no privilege, and work whether or not the tables exist.
#pragma once

#include <string>
#include <string_view>

#include "config/config.h"

namespace outrider {

inline constexpr char kRelayTables[] =
    "outrider.pauses, outrider.discards, outrider.active_relays, outrider.requests, "
    "outrider.owners";

/// Begins a write that a crash may undo, and that waits for no standby server.
inline constexpr char kUnawaitedWriteSql[] =
    "SET TRANSACTION READ WRITE, ISOLATION LEVEL READ COMMITTED;\n"
    "SET LOCAL synchronous_commit = off;\n";

/// Follows the slot in the row of outrider.receipt_tables that stands in for outrider.owners.
inline constexpr char kOwnerSuffix[] = "/owner";

/// A boolean expression: all of the tables exist.
std::string relay_tables_installed_sql();
/// A boolean expression: the role may write the tables apart from outrider.owners and
/// outrider.requests, which `init` up to 0.6.0 did not create, and the server is a primary.
/// `role` is an expression too.
std::string relay_tables_usable_sql(std::string_view role = "CURRENT_USER");
/// The same for outrider.owners.
std::string owners_usable_sql(std::string_view role = "CURRENT_USER");
/// A boolean expression: the role keeps outrider.owners. A write would stop a subscriber that lacks
/// the table, and a row that is not written becomes outdated, so a published table is not used.
std::string owners_kept_sql(const SourceConfig& source);
/// The last two for outrider.requests.
std::string requests_usable_sql(std::string_view role = "CURRENT_USER");
std::string requests_kept_sql(const SourceConfig& source);
/// The statement by which a person lets any pipeline have a "slot" or a "table".
std::string release_owner_sql(std::string_view kind, const std::string& name);

/// Lists as `pubname` the publications that would carry the receipts to somebody's subscriber.
std::string receipt_carriers_sql(const SourceConfig& source);

}  // namespace outrider
