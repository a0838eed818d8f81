// RowsToMark: the rows that `outrider change-over --to polling` may mark as processed.
//
// They were there at the point of the change-over, are known to be published (published_rows.h),
// and are no dead letters. All others are left to the relays that poll. The rows are remembered in
// temporary tables of the session, which outlives this object. Blocks. Errors: the server's.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "outrider/config/config.h"
#include "postgres/cleanup/published_rows.h"
#include "postgres/client/sql_session.h"

namespace outrider {

class RowsToMark {
 public:
  struct Table {
    QualifiedName name;
    std::string id;    ///< The column, quoted.
    std::string mark;  ///< The assignment that marks a row.
  };

  struct Letters {
    std::int64_t stored = 0;  ///< The number of letters in the dead-letter table.
    std::int64_t rows = 0;    ///< The number of outbox rows that belong to those letters.
  };

  struct Unknown {
    std::int64_t rows = 0;
    /// The unknown rows may be most of a table, not just those from before the first relay.
    bool need_a_decision = false;
  };

  RowsToMark(const PipelineConfig& config, SqlSession& session, std::vector<Table> tables);

  /// Records as candidates the rows that are unprocessed in this exported snapshot.
  Result<> remember(const std::string& snapshot);
  /// Both functions exclude candidates. Call them once the WAL is published up to the snapshot.
  Result<Letters> leave_dead_letters();
  Result<Unknown> leave_unknown(const Coverage& coverage);
  /// Marks the remaining candidates as processed and returns their number.
  Result<std::int64_t> mark();

 private:
  Result<std::int64_t> copy_letters();
  Result<std::string> row_filter(const QualifiedName& table);
  Result<std::int64_t> count(const std::string& sql);

  const PipelineConfig& config_;
  SqlSession& session_;
  const std::vector<Table> tables_;
  std::vector<std::string> conditions_;  ///< For each table, what a row must meet to be marked.
};

}  // namespace outrider
