// TablePages: SQL that reads outbox tables in the order of their rows' identity, a page at a time.
//
// Pure functions: statements out, rows in. A page ends at a number of rows or at a size, whichever
// comes first, but holds one row at least; the size is that of the stored values, so a page may be
// some times larger in memory where they are compressed. A table needs a primary key, or a unique
// index over columns that are not null, of types whose order PostgreSQL itself knows; that of a
// partition will do (row_identity.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "core/model/change.h"
#include "postgres/client/query_result.h"
#include "postgres/snapshot/snapshot_progress.h"
#include "postgres/table/table_description.h"

namespace outrider {

inline constexpr std::uint32_t kPageRowsMax = 1'000;
inline constexpr std::uint32_t kPageBytesMax = 1024 * 1024;

struct PagedTable {
  QualifiedName name;
  bool partitioned = false;
  std::vector<Column> columns;   ///< As the table has them.
  std::vector<std::size_t> key;  ///< Indexes into `columns`.
  /// OIDs of inheritance children that are read as outbox tables of their own, between commas.
  std::string listed_children = {};
  /// No index covers all of its partitions or children, so several rows may have one key.
  bool shared_keys = false;
  /// By index into `columns`: the expressions of those that the table does not have.
  std::map<std::size_t, std::string> computed = {};
  /// Has the names, declared types and sequences of the columns. Polling fills in the other traits.
  TableDescription description = {};
  /// An expression that is never NULL, and sorts before the key. It is a page's last column.
  std::string sort = {};
  /// An expression for whoever takes the pages. It is the column before that one.
  std::string label = {};
  /// Rows of one transaction with the same `sort` go in the order of their commands, not by key.
  bool sorts_commands = false;
  /// What `sort` is, in words that outlast a new name of the table.
  std::string sorted_by = {};
  /// An expression that arranges the rows of a page in the place of `sort`.
  std::string arrangement = {};
};

/// One row for each column of each table, and one for `tableoid` where that is part of the
/// identity.
std::string paged_tables_sql(const std::vector<QualifiedName>& tables);
/// Errors: `configuration` for a table that is missing, may not be read, or has no key.
Result<std::vector<PagedTable>> take_paged_tables(const QueryResult& rows,
                                                  const std::vector<QualifiedName>& tables);
/// The same with an outcome for each table; nothing: it is a match that is gone. The
/// first `listed` of `tables` are no matches, and fail as in take_paged_tables().
std::vector<std::optional<Result<PagedTable>>> take_paged_matches(
    const QueryResult& rows, const std::vector<QualifiedName>& tables, std::size_t listed);

/// Which rows of a table: behind cursor `after`, up to cursor `until`; each may be empty.
struct PageRange {
  SnapshotKey after;
  SnapshotKey until;
  std::vector<std::string> conditions = {};  ///< In SQL, each one whole expression.
};

/// Statements that succeed only if the text is one whole condition over the table's columns: with
/// brackets, quotes or comments that it does not close itself it could mean other rows than those
/// of a page. They read no row.
std::vector<std::string> check_condition_sql(const PagedTable& table, const std::string& condition);

/// The values of all columns, c0, c1, …, and then what row_identity.h needs.
std::string page_sql(const PagedTable& table, const PageRange& range);
/// The highest identity there is: k0, k1, … Also a row with NULL in its key, if one has.
std::string last_key_sql(const PagedTable& table);
/// FROM and WHERE for the rows of the range.
std::string rows_sql(const PagedTable& table, const PageRange& range);

/// `count`
std::string count_sql(const PagedTable& table, const PageRange& range);

/// The values of one row in the canonical text of change.h; views into the page.
void values_of(const PagedTable& table, const QueryResult& page, std::size_t row,
               std::vector<ColumnValue>& values);

}  // namespace outrider
