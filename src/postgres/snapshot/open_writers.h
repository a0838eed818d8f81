// The transactions that have written to outbox tables, and are not visible yet.
//
// A commit that waits for a synchronous standby is in the WAL, so it can lie before a new slot, and
// the slot's own snapshot sees it. Any other snapshot does not until the wait is over. Only a
// privileged role can tell such a transaction from one that is still open, so StandbyWait waits for
// both, and only on a server that has synchronous standbys. Pure. Thread: loop.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "core/route/table_rule.h"
#include "postgres/client/notes.h"
#include "postgres/client/query_result.h"

namespace outrider {

/// Lists the transactions that write to a table for which `condition`, on `l.relation`, holds.
std::string table_writers_sql(std::string_view condition);
/// Names the transaction in a row of that list.
std::string table_writer_text(const QueryResult& rows, std::size_t row);

/// Its owner runs statement() and passes the rows to take() until is_over().
class StandbyWait {
 public:
  StandbyWait(const TableRule& rule, NoteSink note, MonoTime now);

  std::string statement() const;
  void take(const QueryResult& rows, MonoTime now);
  bool is_over() const { return awaited_ && awaited_->empty(); }

 private:
  const std::string condition_;
  const NoteSink note_;
  const MonoTime began_;
  /// Of the writers that the first answer had, those that are left.
  std::optional<std::set<std::string>> awaited_;
  std::string named_;  ///< The one that was last warned of.
};

}  // namespace outrider
