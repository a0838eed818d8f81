// What `outrider repair` prints: its plan, and the decision that it leaves to the operator.
//
// Writes to standard output. Blocks.
#pragma once

#include <string>
#include <vector>

#include "commands/repair/damage.h"
#include "outrider/base/exit_code.h"

namespace outrider {

struct RepairPlan {
  std::string slot_loss;  ///< Empty if a relay has streamed since.
  std::vector<Gap> gaps;
  std::string unsent;  ///< The rows without a receipt, in words; empty if there are none.
  std::string doubt;   ///< Why receipts do not tell all unsent rows; or empty.
  bool keeps_order = false;
  bool may_repeat = false;  ///< A row is sent again if only its receipt was lost.
  std::string departure;    ///< What has left the tables, as a clause; or empty.

  bool has_damage() const { return !slot_loss.empty() || !gaps.empty(); }
};

void print_repair_line(const char* label, const std::string& text);
void print_repair_plan(const PipelineConfig& config, const RepairPlan& plan);

/// Both return kExitDecision.
ExitCode print_decision(const std::string& text);
/// `withheld`: as in GapFiller::Outcome.
ExitCode print_gap_decision(const std::vector<Gap>& gaps, const std::string& withheld);

}  // namespace outrider
