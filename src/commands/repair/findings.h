// RepairFindings is what `outrider repair` has read about a pipeline, and goes by in all its
// decisions.
//
// Nothing here changes anything. The two comparisons together read each table once. Blocks, and
// shows its progress on a terminal; errors are those of the session.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "commands/shared/losses/damage.h"
#include "commands/shared/losses/row_selection.h"

namespace outrider {

struct RepairFindings {
  Damage damage;
  std::string slot_loss;  ///< That of the damage; empty if a relay has streamed since.
  std::vector<Gap> gaps;
  Departures departures;
  History history;
  /// The recent rows without a receipt, or else those that the running relay reports as missing.
  UnsentRows unsent;
  /// The tables without a time or a key, whose missed rows nothing tells. Empty with Kafka.
  std::vector<std::string> undated;
  std::vector<std::string> unordered;  ///< Tables without a column to sort their rows by.
};

/// Reads the rest of the findings, for which it compares only the recent rows with their receipts.
/// `relay_gaps` are those of the relay that holds the slot, if one does.
Result<RepairFindings> look_at_recent_rows(SqlSession& session, const PipelineConfig& config,
                                           Damage damage,
                                           const std::optional<std::vector<Gap>>& relay_gaps);

/// Counts the rows without a receipt that the first look has left out.
Result<UnsentRows> count_older_rows(SqlSession& session, const RepairFindings& findings);

Result<std::vector<CandidateTable>> list_outbox_tables(SqlSession& session,
                                                       const PipelineConfig& config);

}  // namespace outrider
