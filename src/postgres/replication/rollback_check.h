// RollbackCheck builds the query that looks for rollbacks which the server did not stream.
//
// An unreported rollback of a savepoint can leave the savepoint's rows or logical messages in a
// streamed transaction, or make the server miss another transaction's DDL
// (docs/internals/design/sources.md). The query may suspect a sound transaction, which only costs a
// reread. It locks no table. An instance serves one replication connection. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/lsn.h"
#include "config/config.h"
#include "core/decode/streamed_transactions.h"
#include "core/route/table_rule.h"
#include "postgres/client/query_result.h"

namespace outrider {

class RollbackCheck {
 public:
  /// `start_lsn` is where the connection's stream begins.
  RollbackCheck(const SourceConfig& source, const TableRule& rule, Lsn start_lsn);

  /// Returns the query for a committed transaction, or nullopt if it needs none. `subtransactions`
  /// are those whose rows were streamed.
  std::optional<std::string> sql(const StreamedTransactions::Trace& trace,
                                 const std::vector<std::uint32_t>& subtransactions) const;
  static bool passed(const QueryResult& answer) { return answer.is_true(0, "sound"); }

 private:
  std::string outbox_changed_sql_;
  Lsn start_lsn_;
};

}  // namespace outrider
