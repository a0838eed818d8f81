// Finds and advances those of our sequences that logical replication has left behind their tables.
//
// Ours are the ones in schema outrider, and that of the column `number` which `init` gives an
// outbox. Blocks.
#pragma once

#include <string>
#include <vector>

#include "postgres/client/sql_session.h"
#include "postgres/receipts/receipt_registry.h"

namespace outrider {

struct OwnSequence {
  std::string name;
  std::string table;
  std::string column;
  /// Of an outbox whose numbers only sort its rows: its time column. Otherwise empty.
  std::string time;
};

struct OwnSequences {
  std::vector<OwnSequence> behind;
  bool has_unchecked = false;  ///< The session's role may not read some of them.
};

Result<OwnSequences> find_own_sequences(SqlSession& session,
                                        const std::vector<CandidateTable>& outboxes);

/// The rows that have drawn low numbers on the new server are given numbers after the others.
Result<> advance_sequence(SqlSession& session, const OwnSequence& sequence);

}  // namespace outrider
