// RowsToMark: the rows that `outrider change-over --to polling` may mark as processed.
//
// A row qualifies if it existed at the change-over, has a receipt, and is not a dead letter.
// The polling relays handle all other rows. Candidates are stored in
// temporary tables of the SQL session, which must outlive this object. Calls block, and pass on
// PostgreSQL's errors.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "config/config.h"
#include "postgres/client/sql_session.h"
#include "postgres/polling/bookkeeping.h"

namespace outrider {

struct TableReceipts;

class RowsToMark {
 public:
  struct Table {
    QualifiedName name;
    std::string id;  ///< The quoted name of the id column.
    Bookkeeping book;
  };

  struct Letters {
    std::int64_t stored = 0;  ///< The number of the slot's entries in the dead-letter table.
    std::int64_t rows = 0;    ///< The number of outbox rows that belong to dead letters.
  };

  struct Unknown {
    std::int64_t rows = 0;
    /// True if some of them were never owed a receipt. They may be most of a table, and may have
    /// been sent long ago, so the user must choose whether to poll them.
    bool need_a_decision = false;
  };

  RowsToMark(const PipelineConfig& config, SqlSession& session, std::vector<Table> tables);

  /// Records the rows that are unprocessed in this exported snapshot as candidates for being marked
  /// as processed. Without a snapshot, it takes the present rows.
  Result<> remember(const std::string& snapshot);
  /// The next two functions exclude dead letters, and rows without a receipt, from being
  /// marked as processed. Call them once the WAL is published up to the snapshot.
  Result<Letters> leave_dead_letters();
  Result<Unknown> leave_unknown(const std::vector<TableReceipts>& receipts, const char* kinds);
  /// Marks the recorded rows that were not excluded as processed, and returns their number.
  Result<std::int64_t> mark();

 private:
  Result<std::int64_t> copy_letters();
  Result<std::int64_t> count(const std::string& sql);

  const PipelineConfig& config_;
  SqlSession& session_;
  const std::vector<Table> tables_;
};

}  // namespace outrider
