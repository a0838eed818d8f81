// TableDoubt: the suspicion that rows of one outbox table, written in one span of time, never
// reached the stream. CatalogWatch raises it, and records it as a possible gap.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "postgres/catalog/catalog_compare.h"
#include "postgres/gaps/gap_book.h"

namespace outrider {

/// The span begins where the catalog was last seen good, and ends at the check that saw the change.
struct DoubtSpan {
  Lsn from;
  std::uint32_t from_xid = 0;  ///< Rows of older transactions had all been written by then.
  Lsn until;
  std::uint32_t until_xid = 0;
  WallTime from_time = {};  ///< By the server's clock; the epoch if it is unknown.
  WallTime until_time = {};
};

struct TableDoubt {
  CatalogFinding finding;
  QualifiedName table;
  std::string oid;  ///< Empty if the table is gone.
  DoubtSpan span;
  bool is_listed = false;
  bool is_rewritten = false;
  bool rows_may_be_gone = false;  ///< As in Gap.
};

/// Whether the facts of a table prove that the change in `finding` hid none of its rows.
bool is_ruled_out(const CatalogFinding& finding, const CatalogTable& table);

/// Returns one gap for each table in doubt, or one for all if they are too many to name.
std::vector<Gap> possible_gaps(const std::vector<TableDoubt>& doubts);

}  // namespace outrider
