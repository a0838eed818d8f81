// TableMarks: by what a snapshot knows that the tables it reads still hold their rows.
//
// PostgreSQL hides a DELETE from an older snapshot, but not a TRUNCATE, a DROP, a DETACH, a swap by
// names, nor an ALTER that writes the table anew: the rows are silently gone. So the files of a
// table, as the snapshot's own catalogue names them, are compared with those that it has now, and
// with those that an earlier snapshot noted. Pure functions: a statement out, marks in.
#pragma once

#include <string>
#include <vector>

#include "core/model/change.h"
#include "postgres/client/query_result.h"

namespace outrider {

/// Texts that mean nothing but "still the same"; empty: nothing was noted.
struct TableMark {
  std::string newest;  ///< The newest of table and partitions, by its OID.
  std::string files;   ///< Stands for the files of all up to that one: later partitions are new.
  std::string key;     ///< The columns by which the rows are ordered, with their types.

  bool operator==(const TableMark&) const = default;
};

struct SeenTable {
  TableMark mark;            ///< Of what the snapshot sees, without `key`.
  std::string known;         ///< `files` up to the newest of the known mark.
  bool has_members = false;  ///< Partitions or children.
  bool intact = false;       ///< All that the snapshot sees of the table can be read.
};

/// To be asked within the snapshot, while the tables are locked by a statement that has read them.
/// `known`: as many marks, or none.
std::string table_marks_sql(const std::vector<QualifiedName>& tables,
                            const std::vector<TableMark>& known);
std::vector<SeenTable> take_table_marks(const QueryResult& rows, std::size_t tables);

}  // namespace outrider
