// TableDoubt: the suspicion that rows of one outbox table, written in one span of time, never
// reached the stream. CatalogWatch raises it, and TableExaminer settles it.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "postgres/catalog/catalog_compare.h"

namespace outrider {

/// The span begins where the catalog was last seen good, and ends at the check that saw the change.
struct DoubtSpan {
  Lsn from;
  std::uint32_t from_xid = 0;  ///< Rows of older transactions had all been written by then.
  Lsn until;
  std::uint32_t until_xid = 0;
};

struct TableDoubt {
  CatalogFinding finding;
  QualifiedName table;
  std::string oid;  ///< Empty if the table is gone.
  DoubtSpan span;
  std::uint32_t created_xid = 0;  ///< Zero if the table is too old for a comparison of xids.
  bool is_listed = false;
  bool is_rewritten = false;
  /// A row filter is allowed, so a row that the stream lacks may be no event.
  bool is_filtered = false;
  bool is_recorded = false;  ///< The event trigger has told where the span begins.
  /// The table may have taken over the name of another.
  bool may_be_successor = false;
  /// It may also have taken over rows which this process never saw.
  bool may_hold_copies = false;
  /// The OIDs of the partitions and children that it had in the span; "0" for any that are unknown.
  std::vector<std::string> members = {};
  /// No other process can have read rows of this table from the slot.
  bool is_ours_alone = false;
  /// No other process can have read the rows of this or a later transaction.
  std::uint32_t ours_since_xid = 0;
  /// Is stored in the checkpoint while the doubt lasts, so that the next relay raises it again.
  std::shared_ptr<const CatalogState> state_before = nullptr;
};

enum class TableVerdict : std::uint8_t { whole, unknown, missing };

struct SettledDoubt {
  TableDoubt doubt;
  TableVerdict verdict = TableVerdict::unknown;
  std::string why = {};
};

}  // namespace outrider
