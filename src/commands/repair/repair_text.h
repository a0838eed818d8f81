// RepairText has all that `outrider repair` prints: its plan, what it has sent, and the decision
// that it leaves to the operator.
//
// Writes to standard output. Blocks. A function that ends the command returns its exit code. What
// the constructor's arguments refer to must outlive it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/exit_code.h"
#include "commands/repair/batches.h"
#include "commands/repair/repair_command.h"
#include "service/pipeline/advised_commands.h"

namespace outrider {

class RepairText {
 public:
  RepairText(const PipelineConfig& config, const RepairFlags& flags, const AdvisedCommands& advice)
      : config_(config), flags_(flags), advice_(advice) {}

  void print_heading() const;
  /// `why` has no hint if the remedy is to adopt the server.
  ExitCode ask_about_server(const Error& why) const;
  static void print_other_hosts(const SlotIdentity& former, const SlotIdentity& here);
  static ExitCode print_never_begun();
  static void print_slot_loss(const std::string& loss);
  static void print_new_slot();

  /// Leaves out the loss of the slot, which is known and printed before any search.
  void print_plan(const RepairFindings& found, const RepairPlan& plan) const;
  static void print_older_rows(const UnsentRows& older, const RepairPlan& plan);
  ExitCode print_end_of_plan(const RepairFindings& found, const UnsentRows& older) const;
  ExitCode ask(RepairQuestion question, const RepairFindings& found) const;
  /// For the result of the batch of suspects.
  ExitCode ask_about_suspects(const BatchResult& result) const;

  /// The name of the step that sends the batch; empty if its parts have their own.
  static std::string step_of(const Batch& batch);
  static void print_sent(const SentBatch& sent);
  void print_recovery(std::uint64_t rows, std::uint64_t dead_letters) const;
  static void print_relay(bool is_running);
  /// Which decision print_end() asks for, if gaps stay open.
  Gap::Decision decision_on(const std::vector<SentBatch>& late) const;
  ExitCode print_end(const std::vector<Gap>& open_gaps, const std::vector<SentBatch>& late) const;

 private:
  std::string apply_command(const std::string& allow, bool resumes) const;
  ExitCode ask_order_or_repeats(const std::string& why) const;
  ExitCode ask_about_gaps(const std::vector<Gap>& gaps, const std::vector<SentBatch>& late) const;
  std::vector<std::string> advice_on_all(const std::vector<SentBatch>& late) const;
  std::string advice_on_unsent(const SentBatch& sent) const;
  std::string advice_on_unproven(const SentBatch& sent) const;

  const PipelineConfig& config_;
  const RepairFlags& flags_;
  const AdvisedCommands& advice_;
};

}  // namespace outrider
