// TableCensus tells what has left a table since its verified point.
//
// One statement compares the table's storage with the point's, and looks for the rows of the newest
// receipts. It also asks whether anything shows that rows stay, and how many deletes the server has
// counted. A recovery judges its gap by the answer, and the reconciliation makes the next point of
// it. Without a point, every sent row that is gone counts as new. Pure. Rules:
// docs/internals/design/receipts.md.
#pragma once

#include <optional>
#include <string>

#include "base/lsn.h"
#include "postgres/client/query_result.h"
#include "postgres/gaps/gap_book.h"
#include "postgres/receipts/verified_point.h"

namespace outrider {

class TableCensus {
 public:
  /// `after_gap` also reads all rows that are dated before the receipts began. `gap_from` is the
  /// epoch if the gap's beginning is not known.
  TableCensus(TableReceipts table, const std::string& stored_point, bool after_gap,
              WallTime gap_from = {});

  std::string statement() const;
  void take(const QueryResult& rows);

  /// Why no row may be sent from the table, as a clause; or empty. A row whose key or time was
  /// updated looks like one deleted and one unsent row.
  std::string objection() const;
  /// The same for a relay. Unless its user `insists`, rows that leave at once are a reason too.
  std::string obstacle(bool insists) const;
  /// Why rows of the gap may be out of a recovery's reach, as a clause; or empty.
  std::string doubt() const;
  /// The gap of the point's recheck, if the server has counted deletes in it by now.
  std::optional<Gap> belated_gap() const;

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
  std::string purged_until_sql() const;
  std::string explained_sql() const;
  std::string front_sql() const;
  std::string unused_sql() const;
  std::string oid_sql() const;
  Second old_age() const;
  GoneRows known_gone(Second second) const;
  void remember_departures(const QueryResult& rows);
  bool rows_leave_at_once() const;
  bool has_front_moved() const;
  bool has_unexplained_deletes() const;
  DeleteCount next_count() const;
  Recheck next_recheck() const;

  TableReceipts table_;
  VerifiedPoint point_;
  bool after_gap_;
  WallTime gap_from_;

  VerifiedPoint present_;
  Second now_ = 0;
  Lsn fence_;
  std::string lost_storage_;  ///< A clause that names it.
  bool has_marker_ = false;
  bool has_survivors_ = false;  ///< Sent rows that the point has seen are still there.
  bool has_backdated_ = false;
  bool is_unused_ = false;  ///< No row was ever written.
};

}  // namespace outrider
