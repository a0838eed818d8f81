// Decides which of a pattern's matches a snapshot reads, and stores that progress compactly.
//
// Matches are read after the listed tables, in OID order, so most can be stored as one range. OIDs
// also survive a rename, and exclude tenants created since, whose rows come through the stream.
// Pure. Limits: kStoredMatchesMax.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "outrider/route/table_rule.h"
#include "postgres/client/query_result.h"
#include "postgres/snapshot/snapshot_progress.h"

namespace outrider {

/// The last key is stored for this many non-empty matches. For later ones it is kept only in
/// memory.
inline constexpr std::size_t kStoredMatchesMax = 16;

struct TableMatch {
  QualifiedName name;
  std::uint64_t oid = 0;
};

/// The query for the matches that are not also listed by name, in OID order.
std::string table_matches_sql(const TableRule& rule);
std::vector<TableMatch> take_table_matches(const QueryResult& rows);

/// The tables of a stored progress that no longer exist.
struct VanishedMatches {
  std::vector<std::string> names;  ///< Those that still had unread rows.
  std::uint64_t unnamed = 0;
};

/// Gives `progress` an entry for each match that is still to be read, and leaves only those in
/// `found`, in the same order. Unless `resumed`, that is all of them.
VanishedMatches plan_matches(SnapshotProgress& progress, std::vector<TableMatch>& found,
                             bool resumed);

/// Sets the tables of `stored` to what is kept of `planned` while its table `current` is read.
void keep_tables_from(const SnapshotProgress& planned, std::size_t current,
                      SnapshotProgress& stored);

}  // namespace outrider
