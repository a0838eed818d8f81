// Which of a pattern's matches a snapshot reads, and how little of that is stored.
//
// Matches are read after the listed tables, in the order of their OIDs, so a stored progress can
// name most of them by a range. That also tells them from tenants created since, whose rows come by
// the stream, and finds them again under another name. Pure. Limits: kStoredMatchesMax.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "outrider/route/table_rule.h"
#include "postgres/client/query_result.h"
#include "postgres/snapshot/snapshot_progress.h"

namespace outrider {

/// The last key is stored for so many matches with rows. Later ones lose theirs with the snapshot.
inline constexpr std::size_t kStoredMatchesMax = 16;

struct TableMatch {
  QualifiedName name;
  std::uint64_t oid = 0;
};

/// The matches that are not listed too, by OID.
std::string table_matches_sql(const TableRule& rule);
std::vector<TableMatch> take_table_matches(const QueryResult& rows);

/// What a progress stood for and the server no longer has.
struct VanishedMatches {
  std::vector<std::string> names;  ///< Of those that had rows still to come.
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
