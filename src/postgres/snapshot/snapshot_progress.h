// SnapshotProgress: how far a snapshot of the outbox tables has come, and its text form.
//
// The text stands beside the position in the position topic (ResumePoint::snapshot), so that
// another process goes on behind the last key that is in Kafka. Keys are cursors, as
// row_identity.h defines them. Pure. Errors: a text that another version wrote
// (`configuration`). Rules: docs/internals/design/sources.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/lsn.h"
#include "base/result.h"
#include "postgres/snapshot/table_marks.h"

namespace outrider {

using SnapshotKey = std::vector<std::string>;

struct SnapshotTable {
  std::string name;   ///< "schema.table" in SQL syntax.
  SnapshotKey until;  ///< The highest key when the slot was made; empty: the table held no row.
  TableMark mark = {};
  std::uint64_t oid = 0;  ///< Of a pattern's match; 0: the table is listed.

  bool operator==(const SnapshotTable&) const = default;
};

/// The matches that are read after those with an entry, by their OIDs (snapshot_matches.h).
struct LaterMatches {
  std::uint64_t after = 0;
  std::uint64_t until = 0;  ///< The highest when the snapshot began; 0: there was no match.
  std::uint64_t count = 0;

  bool operator==(const LaterMatches&) const = default;
};

/// Where the last row stands in a table that is read in another order than that of its key.
struct SortCursor {
  std::string by;     ///< PagedTable::sorted_by
  std::string value;  ///< Of PagedTable::sort.
  /// If not, the rows with that value went by their commands, which a later snapshot cannot tell.
  bool ties_by_key = true;

  bool operator==(const SortCursor&) const = default;
};

struct SnapshotProgress {
  Lsn slot;                ///< Where the slot stands meanwhile, and the stream begins.
  std::string id;          ///< Names the snapshot whose pages are counted.
  std::uint64_t page = 0;  ///< The last one of which a row is in.
  std::uint64_t row = 0;   ///< So many of its rows are.
  std::vector<SnapshotTable> tables;   ///< The listed ones, then matches.
  std::size_t table = 0;               ///< The one being read; as many as there are: all were.
  SnapshotKey after;                   ///< Its last key that is in; empty: none.
  std::uint64_t rows = 0;              ///< Published, of all tables.
  std::optional<std::uint64_t> total;  ///< Counted, where that did not take too long.
  LaterMatches later = {};
  std::optional<SortCursor> sorted = {};  ///< Belongs to `after`; nothing: it is read by its key.

  /// Whether it says which tables are read. If not, the snapshot begins at its first row.
  bool has_begun() const { return !tables.empty() || later.until != 0; }
  /// Where the first page begins. Of a sorted table the reader lists only the rows that are left.
  SnapshotKey first_cursor() const { return sorted ? SnapshotKey() : after; }
  /// How many of `tables` are listed.
  std::size_t listed() const;

  bool operator==(const SnapshotProgress&) const = default;
};

std::string encode_snapshot(const SnapshotProgress& progress);
Result<SnapshotProgress> decode_snapshot(std::string_view text);

}  // namespace outrider
