// SQL text helpers: literals and identifiers for the two languages the server speaks.
//
// Ordinary SQL and the replication protocol's commands quote differently: the latter know no
// E'' strings and take a backslash as it is (server source: repl_scanner.l). Pure functions; input
// must be valid UTF-8 without zero bytes, which configuration and catalogue guarantee.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/text.h"

namespace outrider {

/// 'text' for ordinary SQL, right whatever standard_conforming_strings says.
std::string quote_literal(std::string_view text);

/// 'text' for a replication command.
std::string quote_replication_literal(std::string_view text);

/// '{"a","b"}', for a cast to any array type. pg_stat_statements takes it for one value, whereas
/// a list after IN, ARRAY or VALUES makes a new entry for each length.
template <typename Items, typename TextOf = std::identity>
std::string array_literal(const Items& items, TextOf text_of = {}) {
  const auto element = [&text_of](const auto& item) {
    return quote_escaping(std::invoke(text_of, item), '"');
  };
  return quote_literal("{" + join(items, ",", element) + "}");
}

/// An expression that gives a setting this value until the transaction ends. pg_stat_statements
/// keeps the values in SET, DO and DECLARE, so those that vary have to come this way.
std::string set_for_transaction_sql(std::string_view name, std::string_view value_sql);

/// "name", always quoted (replication commands want it for every name that is not plain).
std::string quote_always(std::string_view name);

/// The expression for where the server's WAL ends: written, or on a standby replayed.
inline constexpr char kWalEndSql[] =
    "CASE WHEN pg_catalog.pg_is_in_recovery() THEN pg_catalog.pg_last_wal_replay_lsn() "
    "ELSE pg_catalog.pg_current_wal_lsn() END";

/// A query for the end of the last WAL record, as `lsn`. It starts from the insert position, since
/// an asynchronous commit is visible before it is written. On a fresh page the header (40 bytes in
/// a segment's first page, else 24) is subtracted, because an idle slot would never get past it.
inline constexpr char kLastRecordEndSql[] =
    "SELECT at - CASE WHEN (at - origin) % pg_catalog.pg_size_bytes("
    "pg_catalog.current_setting('wal_segment_size')) = 40 THEN 40 "
    "WHEN (at - origin) % pg_catalog.current_setting('wal_block_size')::int = 24 THEN 24 "
    "ELSE 0 END AS lsn FROM (SELECT '0/0'::pg_catalog.pg_lsn AS origin, "
    "CASE WHEN pg_catalog.pg_is_in_recovery() THEN pg_catalog.pg_last_wal_replay_lsn() "
    "ELSE pg_catalog.pg_current_wal_insert_lsn() END AS at) wal";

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
