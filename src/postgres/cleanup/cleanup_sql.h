// CleanupSql: the statements that remove published rows from the outbox tables.
//
// Pure. Which rows may be removed is defined in receipted_rows.h.
// Rows are found by ranges of a table's pages, so that no index is needed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "config/config.h"
#include "core/model/change.h"
#include "core/route/table_rule.h"
#include "postgres/cleanup/due_map.h"
#include "postgres/cleanup/table_readers.h"
#include "postgres/client/query_result.h"

namespace outrider {

/// The transactions that the slots have passed; unused in polling mode.
struct CleanupMark {
  std::string xid;  ///< Transactions before it had ended; empty: there is no mark.
  /// The start time of the server that the slot is read from; empty: any server.
  std::string server = {};
};

class CleanupSql {
 public:
  /// Errors: an entry of outbox.tables that is no name or pattern.
  static Result<CleanupSql> create(const PipelineConfig& config,
                                   const OtherAddresses& elsewhere = {});

  std::string facts() const;
  /// Errors: `configuration`, with what repairs it. Those of a match are its `fault`.
  Result<CleanupFacts> take_facts(const QueryResult& rows) const;

  /// `xid`; and after it, in a statement of its own, `lsn`.
  static std::string horizon();
  static std::string wal_end();

  /// A survey or a look, for take_found().
  std::string look(const CleanupFacts& facts, const CleanupLeaf& leaf, const DueMap::Step& step,
                   const CleanupMark& mark) const;
  static std::vector<DueMap::Found> take_found(const QueryResult& rows);
  /// Removes what is published and old from some pages; `removed`, and `due` for how many were
  /// meant to go, which is NULL where no trigger can keep any.
  std::string remove(const CleanupFacts& facts, const CleanupLeaf& leaf, const DueMap::Step& step,
                     const CleanupMark& mark) const;
  /// Counts instead, in a range of pages: `old`, `removable`, `undated`, `unselected`.
  std::string count(const CleanupFacts& facts, const CleanupLeaf& leaf, std::int64_t first,
                    std::int64_t end, const CleanupMark& mark) const;

  /// Drops or detaches one partition, unless a row of it is not known to be published: then the
  /// statement fails with kNotPublished and changes nothing. The error's detail is the number of
  /// rows that no filter selects.
  std::string end_partition(const CleanupFacts& facts, const CleanupLeaf& leaf,
                            const CleanupMark& mark) const;
  /// Each day from today on, or part of one, that has no partition and no row in the default one.
  std::string missing_ranges(const CleanupFacts& facts, std::size_t table) const;
  static std::vector<TimeRange> take_ranges(const QueryResult& rows);
  std::string make_partition(const CleanupFacts& facts, std::size_t table,
                             const TimeRange& range) const;

  static constexpr char kNotPublished[] = "ZO001";

 private:
  CleanupSql(const PipelineConfig& config, const OtherAddresses& elsewhere);

  std::string table_facts() const;
  std::string cutoff() const;
  CleanupTable take_table(const QueryResult& rows, std::size_t row) const;
  Result<> check_table(const CleanupTable& table, const QueryResult& rows, std::size_t row) const;
  void take_leaf(const QueryResult& rows, std::size_t row, CleanupFacts& facts,
                 std::map<std::string, std::size_t>& shared) const;
  std::string aged_by(const CleanupTable& table) const;
  std::string undated(const CleanupTable& table) const;
  std::string old_enough(const CleanupTable& table) const;
  std::string as_owner(const CleanupTable& table) const;

  CleanupConfig cleanup_;
  MarkConfig marks_;
  TableRule rule_;
  bool polls_ = false;
  FileReaders readers_;
};

}  // namespace outrider
