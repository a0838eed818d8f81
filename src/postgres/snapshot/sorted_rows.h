// SortedRows lets the reader page through a table in an order for which there is no index.
//
// One query lists the addresses (ctid) of the next kListRowsMax rows in that order, and each page
// then reads its rows by address. Unlike a cursor, the list holds no lock and spills no payload to
// the server's disk. Addresses are valid within one snapshot. Pure. Limits: one list of about 12
// bytes a row, and a bookmark for each page in flight.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>

#include "postgres/client/query_result.h"
#include "postgres/snapshot/table_pages.h"

namespace outrider {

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
  bool has_rows() const { return !addresses_.empty(); }
  /// The snapshot has ended. The bookmarks stay, so that a new one can go on.
  void forget_list();

  /// The rows of the page that begins there; nothing if they have to be listed first.
  std::optional<PageRange> page_range(const Start& start);
  void take_page(const PagedTable& table, const Start& start, const QueryResult& page);

  /// No page before this one is asked for again.
  void forget_before(const Start& start);

 private:
  struct Bookmark {
    Start start;
    std::optional<std::string> sort_value = {};  ///< Nothing: the list begins at the first row.
    std::uint64_t list = 0;  ///< The number of the list into which `offset` points; 0: none.
    std::size_t offset = 0;
  };

  Bookmark& bookmark(const Start& start);
  std::size_t offset_behind(std::size_t offset, std::size_t rows) const;

  /// For each row its ctid, after the OID of its partition or child if the table has any.
  std::string addresses_;
  std::uint64_t list_ = 1;
  bool is_complete_ = false;  ///< The list ends with the table's last row.
  std::deque<Bookmark> bookmarks_;
};

}  // namespace outrider
