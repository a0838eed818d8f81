#include "commands/repair/repair_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>

#include "base/text.h"
#include "commands/shared/terminal/shown_text.h"
#include "core/model/remedy.h"
#include "service/admin/gap_words.h"

namespace outrider {
namespace {

void print_gap_lines(const char* label, const std::vector<Gap>& gaps) {
  for (const Gap& gap : gaps) {
    print_repair_line(label, fmt::format("gap {}: {}", gap.number, gap_message(gap)));
  }
}

std::string planned_order(const RepairPlan& plan) {
  if (!plan.unordered.empty()) {
    return fmt::format(
        "ahead of newer events, but perhaps not in order: no column of {} tells it, so rows go by "
        "the transaction that last wrote them, and an updated row comes last",
        join(plan.unordered, ", "));
  }
  switch (plan.order) {
    case RepairPlan::Order::recovery:
      return "in order and ahead of newer events; backdated rows come late";
    case RepairPlan::Order::ahead:
      return "in order and ahead of newer events; rows from about the time of the new slot may "
             "come late";
    case RepairPlan::Order::late:
      break;
  }
  return "late, after newer events of their keys";
}

const char* planned_check(const RepairPlan& plan, bool asks_kafka) {
  if (asks_kafka) return "Kafka is searched for them first";
  return plan.allows_repeats ? "they are sent all the same" : "only --allow repeats sends them";
}

std::string planned_repeats(const RepairPlan& plan, bool asks_kafka) {
  if (!plan.receipts_defect.empty() && !asks_kafka) {
    return "every delivered row that is sent by its time, at each --apply";
  }
  if (!plan.trusts_receipts || plan.unsent.empty()) return "none";
  if (plan.allows_repeats) return "any of the rows without a receipt, as you allow";
  return "only rows whose receipt was lost, as in the last second before a crash or failover";
}

}  // namespace

void print_repair_line(const char* label, const std::string& text) {
  fmt::print("  {:<10} {}\n", label, shown_text(text));
  std::fflush(stdout);
}

void print_repair_plan(const PipelineConfig& config, const RepairPlan& plan) {
  if (!plan.has_damage()) {
    print_repair_line("found", "no lost slot and no open gap");
    if (!plan.unsent.empty()) print_repair_line("waiting", plan.unsent + " without a receipt");
    return;
  }
  if (!plan.slot_loss.empty()) print_repair_line("found", plan.slot_loss);
  if (!plan.departure.empty()) print_repair_line("found", plan.departure);
  print_gap_lines("found", plan.gaps);
  if (plan.lacks_snapshot) print_repair_line("first", kSnapshotAdvice);
  const bool asks_kafka = capabilities_of(config.sink()).verifiable;
  if (!plan.unsent.empty() || plan.receipts_defect.empty()) {
    print_repair_line("to send",
                      (plan.unsent.empty() ? "no row" : plan.unsent) + " without a receipt");
  }
  if (plan.may_be_changed && !plan.unsent.empty()) {
    print_repair_line("but", fmt::format("some of them may have been sent and then edited; {}",
                                         planned_check(plan, asks_kafka)));
  } else if (plan.old_rows > 0) {
    print_repair_line("but", fmt::format("{} of them are much older than the gap, and may have "
                                         "been delivered; {}",
                                         plan.old_rows, planned_check(plan, asks_kafka)));
  }
  const std::string by_other_means =
      asks_kafka ? "the gap's rows that Kafka lacks"
                 : "all rows that are dated in the gap or within ten minutes of it";
  if (!plan.receipts_defect.empty()) {
    print_repair_line("to send", by_other_means + ", because " + plan.receipts_defect);
  } else if (std::ranges::count(plan.gaps, Gap::Kind::possible, &Gap::kind) > 0) {
    print_repair_line("to send",
                      "if the gap is older than the first receipt, also " + by_other_means);
  }
  if (!plan.undated.empty()) {
    print_repair_line("but", fmt::format("no row of {}, where nothing tells which were missed; "
                                         "--apply prints a command that sends them all",
                                         join(plan.undated, ", ")));
  }
  print_repair_line("order", planned_order(plan));
  print_repair_line("repeats", planned_repeats(plan, asks_kafka));
  print_repair_line("beyond it", config.outbox.messages.prefixes.empty()
                                     ? "any rows of the gap that have left the outbox"
                                     : "the gap's logical messages, and rows that were deleted");
}

ExitCode print_decision(const std::string& text) {
  fmt::print("\nOne decision is yours. {}\n", text);
  return kExitDecision;
}

ExitCode print_gap_decision(const std::vector<Gap>& gaps, const std::vector<std::string>& withheld,
                            const AdvisedCommands& advice) {
  print_gap_lines("still open", gaps);
  AdvisedCommands::Words accept = {"gaps", "accept"};
  for (const Gap& gap : gaps) accept.insert(accept.end(), {"--number", std::to_string(gap.number)});
  const char* const all_sent =
      "The rows that could be found are delivered, but nothing proves that no other is "
      "missing.\nIf rows "
      "were deleted, moved away or backdated, have the application write those events again.";
  return print_decision(
      fmt::format("{}\nTo give up what is still missing, run beside the running relay: {}",
                  withheld.empty() ? all_sent : join(withheld, "\n"), advice.to_relay(accept)));
}

}  // namespace outrider
