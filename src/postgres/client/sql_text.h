// SQL text helpers: literals and identifiers for the two languages the server speaks.
//
// Ordinary SQL and the replication protocol's commands quote differently: the latter know no
// E'' strings and take a backslash as it is (server source: repl_scanner.l). Pure functions; input
// must be valid UTF-8 without zero bytes, which configuration and catalogue guarantee.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "outrider/base/text.h"

namespace outrider {

/// 'text' for ordinary SQL, right whatever standard_conforming_strings says.
std::string quote_literal(std::string_view text);

/// 'text' for a replication command.
std::string quote_replication_literal(std::string_view text);

/// "name", always quoted (replication commands want it for every name that is not plain).
std::string quote_always(std::string_view name);

/// The expression for where the server's WAL ends: written, or on a standby replayed.
inline constexpr char kWalEndSql[] =
    "CASE WHEN pg_catalog.pg_is_in_recovery() THEN pg_catalog.pg_last_wal_replay_lsn() "
    "ELSE pg_catalog.pg_current_wal_lsn() END";

/// The items of a comma-separated GUC list such as `pgoutput, "my plugin"`, unquoted and trimmed.
std::vector<std::string> split_setting_list(std::string_view text);

/// The expression for an array of the OIDs of a table and its partitions or inheritance children at
/// any depth. Unlike pg_partition_tree() it locks none of them.
std::string table_tree_sql(std::string_view root_oid);

/// The expression for the next transaction id, from a pg_snapshot `s`. Its xmax is not that: it
/// follows the last transaction that has ended.
inline constexpr char kNextXidSql[] =
    "(pg_catalog.pg_snapshot_xmax(s)::text::numeric + "
    "greatest(pg_catalog.age(pg_catalog.xid(pg_catalog.pg_snapshot_xmax(s))), 0))";

}  // namespace outrider
