// StreamedRows holds the rows that the stream will deliver, which a resumed snapshot must skip.
//
// SQL cannot tell a row inserted after the slot's creation from an older one that was updated, but
// the WAL can. This class records each insert that the snapshot may see, and removes those rows
// from the snapshot's query results. In doubt a row is kept: that risks only a duplicate, while
// removing the wrong row loses it. Thread: loop. Errors and limits are those of DigestSet.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "config/config.h"
#include "postgres/snapshot/digest_set.h"
#include "postgres/snapshot/table_pages.h"

namespace outrider {

class StreamedRows {
 public:
  /// `tables` gives the columns and keys of the tables that the snapshot's `progress` lists.
  /// `outbox` and `route` determine which columns hold an event's id, key and payload.
  StreamedRows(const std::vector<PagedTable>& tables, const SnapshotProgress& progress,
               const OutboxConfig& outbox, const RouteConfig& route, std::string directory);

  Result<> add(const Insert& insert);
  /// Removes from `page` the rows that the stream will deliver, and returns how many it removed.
  Result<std::uint64_t> remove_from(const PagedTable& table, QueryResult& page) const;

  /// Returns the tables whose streamed inserts lack the columns needed to match them to snapshot
  /// rows.
  const std::set<QualifiedName>& unrecognised() const { return unrecognised_; }

 private:
  /// The columns by which a streamed row is matched to a snapshot row; they vary with the table
  /// layout.
  struct Likeness {
    std::vector<std::size_t> columns;
    bool with_member = false;

    bool operator==(const Likeness&) const = default;
  };
  /// A table that the snapshot has not finished reading.
  struct Table {
    PagedTable paged;
    SnapshotKey until;
    std::vector<std::size_t> content;  ///< The columns of the event's id, key and payload.
    std::vector<Likeness> likenesses = {};
  };

  static bool is_beyond(const Table& table, const Insert& insert);
  static std::optional<Likeness> likeness_of(const Table& table, const Relation& relation);
  Result<bool> has(const Table& table, const std::string& member,
                   const std::vector<ColumnValue>& values) const;

  std::map<QualifiedName, Table> tables_;
  std::set<QualifiedName> unrecognised_;
  DigestSet digests_;
};

}  // namespace outrider
