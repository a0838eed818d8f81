// TableCensus tells what has left a table since its verified point.
//
// One statement compares the table's storage with the point's, and looks for the rows of the newest
// receipts. A recovery judges its gap by the answer, and the reconciliation makes the next point of
// it. Without a point, every sent row that is gone counts as new. Pure. Rules:
// docs/internals/design/receipts.md.
#pragma once

#include <optional>
#include <string>

#include "base/lsn.h"
#include "postgres/client/query_result.h"
#include "postgres/receipts/verified_point.h"

namespace outrider {

class TableCensus {
 public:
  /// `after_gap` also reads all rows that are dated before the receipts began.
  TableCensus(TableReceipts table, const std::string& stored_point, bool after_gap);

  std::string statement() const;
  void take(const QueryResult& rows);

  /// Why no row may be sent from the table, as a clause; or empty. A row whose key or time was
  /// updated looks like one deleted and one unsent row.
  std::string objection() const;
  /// Why rows of the gap may be out of a recovery's reach, as a clause; or empty.
  std::string doubt() const;

  /// Sent rows are gone, and nothing shows that this was an exception, such as an erasure.
  bool has_habitual_deletes() const;
  /// The oldest second of which sent rows have left since the point.
  std::optional<Second> newly_gone_from() const;
  /// The point as of this census, or nothing if it says the same as the stored one. `is_clean`: a
  /// later sweep has found no missing row, so the rows that are gone were not merely updated.
  std::optional<VerifiedPoint> next_point(const std::string& activity, bool is_clean) const;
  /// The stream has to pass this position before the next point holds.
  Lsn fence() const { return fence_; }
  bool has_marker() const { return has_marker_; }
  bool is_new_table() const { return point_.is_new; }

 private:
  std::string sent_rows_sql() const;
  std::string lost_storage_sql() const;
  std::string backdated_sql() const;
  GoneRows known_gone(Second second) const;

  TableReceipts table_;
  VerifiedPoint point_;
  bool after_gap_;

  VerifiedPoint present_;
  Lsn fence_;
  std::string lost_storage_;  ///< A clause that names it.
  bool has_marker_ = false;
  bool has_survivors_ = false;  ///< Sent rows that the point has seen are still there.
  bool has_backdated_ = false;
};

}  // namespace outrider
