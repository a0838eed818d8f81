// SortedRows lets the reader page through a table in an order for which there is no index.
//
// One query lists the addresses (ctid) of the next kListRowsMax rows in that order, and each page
// then reads its rows by address. Unlike a cursor, the list holds no lock and spills no payload to
// the server's disk. Addresses are valid within one snapshot, in which a page that is asked for
// again comes from the same list. Pure. Limits: a bookmark for each page in flight, and the lists
// of those pages, with about 12 bytes a row.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "postgres/client/query_result.h"
#include "postgres/snapshot/table_pages.h"

namespace outrider {

/// The SQL condition for the rows that are left behind this cursor of an earlier snapshot.
std::string sorted_behind_sql(const PagedTable& table, const SortCursor& sorted,
                              const SnapshotKey& after);

class SortedRows {
 public:
  static constexpr std::int64_t kListRowsMax = 500'000;

  /// Where a page begins: behind this cursor of the table with this name.
  struct Start {
    QualifiedName table;
    SnapshotKey after;

    bool operator==(const Start&) const = default;
  };

  /// Lists the first rows of the range. The result also has the `count` of all of them.
  std::string list_sql(const PagedTable& table, PageRange range);
  void take_list(const Start& start, QueryResult rows);
  bool has_rows() const;
  /// The snapshot has ended.
  void forget_lists() { bookmarks_.clear(); }
  /// Whether the page that begins there is known to be empty.
  bool is_end(const Start& start) const;

  /// Reads the page that begins there; nothing if its rows have to be listed first.
  std::optional<std::string> read_sql(const PagedTable& table, const Start& start);
  void take_page(const PagedTable& table, const Start& start, const QueryResult& page);

  /// No page before this one is asked for again.
  void forget_before(const Start& start);

 private:
  struct List {
    /// For each row its ctid, after the OID of its partition or child if the table has any.
    std::string addresses;
    bool is_complete = false;  ///< The list ends with the table's last row.
    /// With PagedTable::sorts_commands, the highest sort value and key in it, as SQL literals.
    std::string highest;

    std::size_t offset_behind(std::size_t offset, std::size_t rows) const;
  };
  struct Bookmark {
    Start start;
    std::optional<std::string> sort_value = {};  ///< Nothing: the list begins at the first row.
    std::shared_ptr<const List> list = {};
    std::size_t offset = 0;
    bool is_read = false;  ///< The next page has its bookmark in this snapshot.
  };

  Bookmark& bookmark(const Start& start);

  std::deque<Bookmark> bookmarks_;
};

}  // namespace outrider
