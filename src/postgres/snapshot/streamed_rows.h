// StreamedRows: the rows that the stream will bring, which a resumed snapshot therefore leaves out.
//
// SQL cannot tell a row that was inserted since the slot from an older one that was updated, but
// the WAL can. It is told each insert that the snapshot may see, and then takes those rows out of
// the pages. A row that it fails to recognise is only sent twice, whereas one that it mistakes
// would be lost, so in doubt a row stays. Thread: loop. Errors and limits: those of DigestSet.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "outrider/config/config.h"
#include "postgres/snapshot/digest_set.h"
#include "postgres/snapshot/table_pages.h"

namespace outrider {

class StreamedRows {
 public:
  /// `tables` are those of `progress`. The configuration says which columns make an event.
  StreamedRows(const std::vector<PagedTable>& tables, const SnapshotProgress& progress,
               const OutboxConfig& outbox, const RouteConfig& route, std::string directory);

  Result<> add(const Insert& insert);
  /// Returns how many rows it took out of that page of `table`.
  Result<std::uint64_t> remove_from(const PagedTable& table, QueryResult& page) const;

  /// Tables whose inserts lack the columns by which their rows could be recognised.
  const std::set<QualifiedName>& unrecognised() const { return unrecognised_; }

 private:
  /// What the stream and a page have in common of a row. It changes with the stream's layout.
  struct Likeness {
    std::vector<std::size_t> columns;
    bool with_member = false;

    bool operator==(const Likeness&) const = default;
  };
  /// One that has rows still to be read.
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
