// CleanupSql: the statements that remove published rows from the outbox tables.
//
// Pure. Which rows are known to be published is defined in receipted_rows.h and published_rows.h.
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
#include "postgres/cleanup/published_rows.h"
#include "postgres/client/query_result.h"

namespace outrider {

/// Which rows a mark vouches for; unused in polling mode.
struct CleanupMark {
  std::string xid;  ///< Transactions before it had ended; empty: any may.
  CoveredRows covered;
  /// The start time of the server that the slot is read from; empty: any server.
  std::string server = {};
};

class CleanupSql {
 public:
  /// Errors: an entry of outbox.tables that is no name or pattern.
  static Result<CleanupSql> create(const PipelineConfig& config);

  std::string facts() const;
  /// Errors: `configuration`, with what repairs it. Those of a match are its `fault`.
  Result<CleanupFacts> take_facts(const QueryResult& rows) const;
  /// The same for a command that removes nothing, and so needs no right to.
  CleanupFacts take_facts_to_read(const QueryResult& rows) const;

  /// `xid`: of the next transaction.
  static std::string next_xid();
  /// `ended`: no transaction before that number is open, whose rows nobody would see yet.
  static std::string ended_before(const std::string& xid);
  /// A survey while no row is covered yet, which also gives `latest`: the KeptTimes of `at_least`,
  /// widened by the time of each row. It is NULL if the leaf's name has passed to another table.
  std::string first_survey(const CleanupFacts& facts, const CleanupLeaf& leaf,
                           const DueMap::Step& step, const std::string& at_least) const;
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
  /// Counts instead, over all pages: `old`, `removable`, `undated`, `unselected`.
  std::string count(const CleanupFacts& facts, const CleanupLeaf& leaf,
                    const CleanupMark& mark) const;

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
  explicit CleanupSql(const PipelineConfig& config);

  /// A pipeline whose filter makes rows of its tables removable.
  struct Reader {
    TableRule tables;
    OutboxConfig outbox;
  };

  std::string table_facts() const;
  std::string selected(const QualifiedName& table, const std::string& column_list) const;
  std::string cutoff() const;
  Result<CleanupFacts> take_facts(const QueryResult& rows, bool removes) const;
  CleanupTable take_table(const QueryResult& rows, std::size_t row) const;
  Result<> check_table(const CleanupTable& table, const QueryResult& rows, std::size_t row) const;
  void take_leaf(const QueryResult& rows, std::size_t row, CleanupFacts& facts,
                 std::map<std::string, std::size_t>& shared) const;
  std::string by_ranges(const CleanupTable& table, const CleanupLeaf& leaf,
                        const DueMap::Step& step, const CleanupMark& mark,
                        const std::string& skip_until) const;
  std::string aged_by(const CleanupTable& table) const;
  std::string undated(const CleanupTable& table) const;
  std::string old_enough(const CleanupTable& table) const;
  std::string as_owner(const CleanupTable& table) const;

  CleanupConfig cleanup_;
  MarkConfig marks_;
  std::string publication_;
  TableRule rule_;
  bool polls_ = false;
  std::vector<Reader> readers_;  ///< Empty if this pipeline selects every row.
};

}  // namespace outrider
