// GapVerdicts turns what the reconciliation has found into gaps, and ends those that receipts prove
// filled.
//
// That no row lacks a receipt proves nothing by itself, since a missed row may have been deleted.
// Missing rows are repaired when as many have got a receipt. A possible gap is disproved when, in
// addition to a complete audit, the census of each of its tables raises no doubt, and the rows of
// the receipts around it are still there or went by a clean-up. Pure: the reconciler runs the
// statements. Thread: loop.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "postgres/client/notes.h"
#include "postgres/gaps/gap_book.h"
#include "postgres/receipts/table_census.h"
#include "postgres/receipts/table_directory.h"
#include "postgres/receipts/table_sweep.h"

namespace outrider {

SecondSpan seconds_of(const Gap& gap);

class GapVerdicts {
 public:
  GapVerdicts(GapBook& book, NoteSink note) : book_(book), note_(std::move(note)) {}

  /// `oldest_xid` is that of the oldest open transaction, or else `next_xid`.
  void begin_round(std::int64_t oldest_xid, std::int64_t next_xid);
  /// Whether a proof will need another audit, because transactions of its gap may still be open.
  bool awaits_writers() const;
  void end_round(const TableDirectory& directory);
  /// Drops the unfinished proofs, which another server or relay may have outdated.
  void forget() { proofs_.clear(); }

  std::optional<Gap> missing_in(const std::string& table) const;
  /// The beginning of the gaps that are due to be judged by what has changed in this table since
  /// its verified point; nothing if there is none.
  std::optional<WallTime> census_since(const std::string& table) const;
  /// Whether that point must stay, because a gap's last census is still to come.
  bool needs_point(const std::string& table) const;
  void take_census(const std::string& table, const TableCensus& census);
  /// Sets what the open gaps of its table require of a sweep.
  void prepare(TableSweep::Order& order) const;
  /// Takes a valid sweep. Returns true if it has found rows that were not known to be missing.
  bool take_sweep(const TableSweep& sweep);

  /// After a sweep without missing rows: the query for the evidence on the table's next gap, or an
  /// empty text. `number` is a cursor that starts at zero, and is passed on to take_evidence().
  std::string next_evidence_sql(const TableReceipts& table, std::int64_t& number) const;
  void take_evidence(const std::string& table, std::int64_t number, const QueryResult& rows);

 private:
  /// The progress on one possible gap.
  struct Proof {
    Gap gap;
    /// Transactions before this one may have written hidden rows, which an audit cannot see yet.
    std::int64_t next_xid = 0;
    bool writers_ended = false;
    /// New receipts displace the evidence, so a first census does not wait for the writers.
    std::set<std::string> counted_early = {};
    std::set<std::string> counted = {};
    std::set<std::string> audited = {};
    std::set<std::string> complete = {};

    bool needs(const std::string& table) const {
      return (gap.table.empty() || gap.table == table) && !complete.contains(table);
    }
    bool counts(const std::string& table) const {
      return needs(table) && !(writers_ended ? counted : counted_early).contains(table);
    }
  };

  std::optional<Gap> find(std::int64_t number) const;
  /// Notes why rows of this gap may be gone, so that only an operator can close it.
  void keep_open(std::int64_t number, const std::string& doubt);
  void reopen(Gap gap);
  void take_repair(Gap gap, std::int64_t repaired);

  GapBook& book_;
  const NoteSink note_;
  std::map<std::int64_t, Proof> proofs_;  ///< By the gap's number.
  /// By the gap's number, the hashes of the missing rows that this relay has reported.
  std::map<std::int64_t, std::optional<std::string>> reported_;
};

}  // namespace outrider
