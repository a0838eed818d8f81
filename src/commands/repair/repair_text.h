// What `outrider repair` prints: its plan, and the decision that it leaves to the operator.
//
// Writes to standard output. Blocks.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/exit_code.h"
#include "commands/shared/losses/damage.h"
#include "commands/shared/terminal/advised_commands.h"

namespace outrider {

struct RepairPlan {
  std::string slot_loss;  ///< Empty if a relay has streamed since.
  bool lacks_snapshot = false;
  std::vector<Gap> gaps;
  std::string unsent;           ///< The rows without a receipt, in words; empty if there are none.
  std::string receipts_defect;  ///< Why receipts do not tell all unsent rows; or empty.
  enum class Order : std::uint8_t {
    recovery,  ///< The relay's recovery sends the rows, and knows exactly which the slot has.
    ahead,     ///< They are sent before the slot is read, as far as it cannot have them.
    late,
  };
  Order order = Order::late;
  bool trusts_receipts = false;  ///< A recent row is sent again if only its receipt was lost.
  bool allows_repeats = false;
  bool may_be_changed = false;  ///< Any row without a receipt may be a sent one that was updated.
  std::int64_t old_rows = 0;    ///< Those of the rows without a receipt that may be history.
  std::string departure;        ///< What has left the tables, as a clause; or empty.
  std::vector<std::string> undated = {};    ///< See GapFiller::list_undated().
  std::vector<std::string> unordered = {};  ///< Tables without a column to sort their rows by.

  bool has_damage() const { return !slot_loss.empty() || !gaps.empty(); }
};

void print_repair_line(const char* label, const std::string& text);
void print_repair_plan(const PipelineConfig& config, const RepairPlan& plan);

/// Both return kExitDecision.
ExitCode print_decision(const std::string& text);
/// `withheld`: as in GapFiller::Outcome.
ExitCode print_gap_decision(const std::vector<Gap>& gaps, const std::vector<std::string>& withheld,
                            const AdvisedCommands& advice);

}  // namespace outrider
