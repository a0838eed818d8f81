// Decides which pattern-matched tables a snapshot reads, and stores that progress compactly.
//
// These tables are read after those configured by name, in OID order, so most can be stored as one
// OID range. The range survives renames, and excludes tables created after the snapshot began,
// whose rows come through the replication stream. Pure. Limits: kStoredMatchesMax.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "core/route/table_rule.h"
#include "postgres/client/query_result.h"
#include "postgres/snapshot/snapshot_progress.h"

namespace outrider {

/// The snapshot reads each table up to an end key. The checkpoint stores that key for at most this
/// many non-empty pattern-matched tables; for the others it is kept only in memory.
inline constexpr std::size_t kStoredMatchesMax = 16;

struct TableMatch {
  QualifiedName name;
  std::uint64_t oid = 0;
};

/// Returns the query for pattern-matched tables that are not also listed by name, in OID order.
std::string table_matches_sql(const TableRule& rule);
std::vector<TableMatch> take_table_matches(const QueryResult& rows);

/// The tables that an interrupted snapshot was to read and that no longer exist.
struct VanishedMatches {
  std::vector<std::string> names;  ///< The dropped tables that still had unread rows.
  std::uint64_t unnamed = 0;
};

/// Adds the pattern-matched tables in `found` that the snapshot has yet to read (all, unless
/// `resumed`) to `progress`, and removes the others from `found`; both get the same order. Returns
/// the previously planned tables that no longer exist.
VanishedMatches plan_matches(SnapshotProgress& progress, std::vector<TableMatch>& found,
                             bool resumed);

/// Copies the table list of `planned` to `stored` in compact form for the checkpoint, omitting the
/// pattern-matched tables before index `current`.
void keep_tables_from(const SnapshotProgress& planned, std::size_t current,
                      SnapshotProgress& stored);

}  // namespace outrider
