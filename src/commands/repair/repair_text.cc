#include "commands/repair/repair_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdio>

#include "base/text.h"
#include "base/timestamp_text.h"
#include "commands/shared/terminal/shown_text.h"
#include "core/model/remedy.h"
#include "service/admin/gap_words.h"

namespace outrider {
namespace {

void print_repair_line(const char* label, const std::string& text) {
  fmt::print("  {:<10} {}\n", label, shown_text(text));
  std::fflush(stdout);
}

void print_gap_lines(const char* label, const std::vector<Gap>& gaps) {
  for (const Gap& gap : gaps) {
    print_repair_line(label, fmt::format("gap {}: {}", gap.number, gap_message(gap)));
  }
}

ExitCode print_decision(const std::string& text) {
  fmt::print("\nOne decision is yours. {}\n", text);
  return kExitDecision;
}

bool has_damage(const RepairFindings& found) {
  return !found.slot_loss.empty() || !found.gaps.empty();
}

/// Whether a repair has already sent all that it can, and has asked for a decision.
bool only_awaits_decision(const RepairFindings& found) {
  return found.slot_loss.empty() && found.unsent.empty() && has_only_rewrites(found.gaps);
}

std::string planned_order(const RepairFindings& found, const RepairPlan& plan) {
  switch (plan.order) {
    case RepairPlan::Order::recovery:
      return "in order and ahead of newer events; backdated rows come late";
    case RepairPlan::Order::ahead:
      if (found.unordered.empty()) {
        return "in order and ahead of newer events; rows from about the time of the new slot may "
               "come late";
      }
      return fmt::format(
          "ahead of newer events, but perhaps not in order: no column of {} tells it, so rows go "
          "by the transaction that last wrote them, and an updated row comes last",
          join(found.unordered, ", "));
    case RepairPlan::Order::late:
      break;
  }
  return "late, after newer events of their keys";
}

const char* planned_check(const RepairPlan& plan) {
  if (plan.asks_kafka) return "Kafka is searched for them first";
  return plan.allows_repeats ? "they are sent all the same" : "only --allow repeats sends them";
}

std::string planned_repeats(const RepairFindings& found, const RepairPlan& plan) {
  if (!found.damage.receipts_defect.empty() && !plan.asks_kafka) {
    return "every delivered row that is sent by its time, at each --apply";
  }
  if (!plan.trusts_receipts || found.unsent.empty()) return "none";
  if (plan.allows_repeats) return "any of the rows without a receipt, as you allow";
  return "only rows whose receipt was lost, as in the last second before a crash or failover";
}

void print_planned_rows(const RepairFindings& found, const RepairPlan& plan) {
  const std::string& defect = found.damage.receipts_defect;
  if (!found.unsent.empty()) {
    print_repair_line("to send", unsent_rows_words(found.unsent) + " without a receipt");
  } else if (defect.empty()) {
    print_repair_line("to send", "no recent row without a receipt");
  }
  if (!found.departures.objection.empty() && !found.unsent.empty()) {
    print_repair_line("but", fmt::format("some of them may have been sent and then edited; {}",
                                         planned_check(plan)));
  }
  const std::string by_other_means =
      plan.asks_kafka ? "the gap's rows that Kafka lacks"
                      : "all rows that are dated in the gap or within ten minutes of it";
  if (!defect.empty()) {
    print_repair_line("to send", by_other_means + ", because " + defect);
  } else if (std::ranges::count(found.gaps, Gap::Kind::possible, &Gap::kind) > 0) {
    print_repair_line("to send",
                      "if the gap is older than the first receipt, also " + by_other_means);
  }
  if (!found.undated.empty()) {
    print_repair_line("but", fmt::format("no row of {}, where nothing tells which were missed; "
                                         "--apply prints a command that sends them all",
                                         join(found.undated, ", ")));
  }
}

std::string sent_rows_words(const Batch& batch) {
  if (batch.way == Batch::Way::kafka) return "that Kafka lacked";
  if (batch.rows == Batch::Rows::missing) return "without a receipt";
  std::string table = "of " + batch.table();
  if (batch.rows == Batch::Rows::recent) return table + " without a receipt";
  if (batch.rows == Batch::Rows::ahead_unreceipted) return table;
  return table + " by their time (each may be a repeat)";
}

std::string undecided_sentence(const BatchResult& result) {
  return fmt::format("Kafka cannot tell whether {} row(s) were delivered: {}.",
                     result.withheld.value_or(0), result.answer.why_undecided);
}

std::string why_withheld(const SentBatch& sent) {
  const std::string undecided = "Kafka cannot tell: " + sent.result.answer.why_undecided;
  const bool has_asked = sent.batch.way == Batch::Way::kafka;
  if (sent.batch.rows == Batch::Rows::untrusted) {
    return has_asked ? undecided : "Receipts or sent rows were deleted or changed";
  }
  return "They are much older than the gap, and " +
         (has_asked ? undecided : "their receipts may have been deleted while they were away");
}

}  // namespace

void RepairText::print_heading() const {
  fmt::print("pipeline {}, slot \"{}\"\n", config_.name, config_.source.slot);
}

ExitCode RepairText::ask_about_server(const Error& why) const {
  print_repair_line("found", why.message);
  if (!why.hint.empty()) return print_decision("Is this the right server? " + why.hint);
  return print_decision(
      "Is this the right server? If not, correct source.dsn. If two servers in use have a slot of "
      "this name, give this pipeline a source.name.\nIf this server replaces the former one, and "
      "is no clone, run: " +
      advice_.on_pipeline({"adopt", "--apply"}));
}

void RepairText::print_other_hosts(const SlotIdentity& former, const SlotIdentity& here) {
  print_repair_line(
      "hosts", fmt::format("the slot was last read at {}, and source.dsn names {}; go on only if "
                           "this server replaces the former one, and is no copy beside it",
                           join(former.hosts, ", "), join(here.hosts, ", ")));
}

ExitCode RepairText::print_never_begun() {
  fmt::print("\nThere is nothing to repair: no checkpoint or receipt tells of this pipeline.\n");
  return kExitOk;
}

void RepairText::print_slot_loss(const std::string& loss) {
  if (!loss.empty()) print_repair_line("found", loss);
}

void RepairText::print_new_slot() {
  print_repair_line("made",
                    "a new slot, which keeps later events and their WAL until the missed "
                    "rows are sent; do not drop it");
}

void RepairText::print_plan(const RepairFindings& found, const RepairPlan& plan) const {
  if (!has_damage(found)) {
    print_repair_line("found", "no lost slot and no open gap");
    if (found.unsent.empty()) return;
    return print_repair_line("waiting", unsent_rows_words(found.unsent) + " without a receipt");
  }
  if (!found.departures.clause().empty()) print_repair_line("found", found.departures.clause());
  print_gap_lines("found", found.gaps);
  if (!flags_.apply && only_awaits_decision(found)) return;
  if (found.damage.skips_commits) print_repair_line("first", kSnapshotAdvice);
  print_planned_rows(found, plan);
  print_repair_line("order", planned_order(found, plan));
  print_repair_line("repeats", planned_repeats(found, plan));
  print_repair_line("beyond it", config_.outbox.messages.prefixes.empty()
                                     ? "any rows of the gap that have left the outbox"
                                     : "the gap's logical messages, and rows that were deleted");
}

void RepairText::print_older_rows(const UnsentRows& older, const RepairPlan& plan) {
  if (older.empty()) return;
  print_repair_line("older", fmt::format("{} without a receipt are dated far back, and may have "
                                         "been delivered; {}",
                                         unsent_rows_words(older), planned_check(plan)));
}

ExitCode RepairText::print_end_of_plan(const RepairFindings& found, const UnsentRows& older) const {
  const std::string apply = apply_command(flags_.allow, flags_.resume);
  if (only_awaits_decision(found) && older.empty()) return ask_about_gaps(found.gaps, {});
  if (has_damage(found)) {
    fmt::print("\nNothing was changed. To do this, run it again with --apply: {}\n", apply);
    return kExitIncomplete;
  }
  if (found.unsent.empty() && older.empty()) {
    fmt::print("\nThere is nothing to repair.\n");
    return kExitOk;
  }
  fmt::print(
      "\nNo damage is known, but only a relay that has caught up can tell whether the slot has "
      "the waiting rows.\nTo find out, and to send those that it lacks, run it again with "
      "--apply: {}\n",
      apply);
  return kExitOk;
}

std::string RepairText::apply_command(const std::string& allow, bool resumes) const {
  AdvisedCommands::Words words = {"--apply"};
  if (!allow.empty()) words.insert(words.end(), {"--allow", allow});
  if (resumes) words.emplace_back("--resume");
  return advice_.repair(words);
}

ExitCode RepairText::ask(RepairQuestion question, const RepairFindings& found) const {
  const std::string again = apply_command(flags_.allow, flags_.resume);
  switch (question) {
    case RepairQuestion::no_checkpoints:
      return print_decision(fmt::format(
          "With delivery.witness: false, nothing tells what a lost slot has missed.\n"
          "Drop the slot if it is invalidated, and run as an administrator: {}\n"
          "Then start the relay. To send every row, or with --since TIME only the newer ones, "
          "run: {}",
          advice_.on_pipeline({"init", "--apply"}),
          advice_.to_relay({"republish", "--where", "true"})));
    case RepairQuestion::lost_snapshot:
      return print_decision(
          "The slot was lost during its snapshot. To publish the whole table again, start once "
          "with: " +
          (capabilities_of(config_.sink()).only_in_service
               ? "delivery.on_slot_lost: recreate"
               : advice_.run_with("delivery.on_slot_lost=recreate")));
    case RepairQuestion::order_or_once:
      return ask_order_or_repeats(
          "The last events in Kafka have no receipt, so order and exactly once conflict.");
    case RepairQuestion::unsortable: {
      const Error fault = found.damage.key_fault.value_or(Error());
      return print_decision(fmt::format(
          "{}, so its rows cannot be sent. They are safe.\nTo send them in order, {}, and run: {}\n"
          "To let newer events go first, run: {}",
          fault.message, fault.hint, again, apply_command("late", flags_.resume)));
    }
    case RepairQuestion::edited_rows:
      return ask_order_or_repeats(
          fmt::format("Nothing tells whether {} were delivered before a change.",
                      unsent_rows_words(found.unsent)));
    case RepairQuestion::needs_service:
      return print_decision(
          "Only the service has the handler, so nothing was sent.\nStart the service, which stays "
          "up without its slot, and run beside it: " +
          again);
    case RepairQuestion::paused:
      break;
  }
  return print_decision(
      "The pipeline is paused for all relays, so nothing was sent.\n"
      "To end the pause and send the rows, run: " +
      apply_command(flags_.allow, true));
}

ExitCode RepairText::ask_about_suspects(const BatchResult& result) const {
  return ask_order_or_repeats(undecided_sentence(result));
}

ExitCode RepairText::ask_order_or_repeats(const std::string& why) const {
  return print_decision(fmt::format(
      "{}\nNothing was sent. To keep the order at the risk of those repeats, run: {}\n"
      "To repeat nothing, although missed rows may then come late, run: {}\n"
      "That starts the stream without the rows in doubt. You may then be asked again whether to "
      "send them.",
      why, apply_command("repeats", flags_.resume), apply_command("late", flags_.resume)));
}

std::string RepairText::step_of(const Batch& batch) {
  if (batch.way == Batch::Way::kafka || batch.way == Batch::Way::withheld) return {};
  if (batch.rows == Batch::Rows::missing) return "sending the rows without a receipt";
  const std::string rows = "sending the rows of " + batch.table();
  if (batch.is_ahead()) return rows + " ahead of the stream";
  return rows + (batch.rows == Batch::Rows::dated ? " that are dated in the gap"
                                                  : " that are recent and have no receipt");
}

void RepairText::print_sent(const SentBatch& sent) {
  const auto& [batch, result] = sent;
  if (result.found_in_kafka > 0) {
    print_repair_line("in Kafka",
                      fmt::format("{} row(s) had been delivered, and got receipts instead",
                                  result.found_in_kafka));
  }
  if (result.parked > 0) {
    print_repair_line("parked", fmt::format("{} row(s) wait behind dead letters of their keys, and "
                                            "are sent after those",
                                            result.parked));
  }
  if (result.delivered == 0) return;
  print_repair_line(
      "sent",
      fmt::format("{} row(s) {}, {}", result.delivered, sent_rows_words(batch),
                  batch.is_ahead() ? "ahead of newer events" : "after newer events of their keys"));
}

void RepairText::print_recovery(std::uint64_t rows, std::uint64_t dead_letters) const {
  if (rows > 0) {
    print_repair_line(
        "sent", fmt::format("{} row(s) in a recovery, and any newer ones from the slot", rows));
  }
  if (dead_letters == 0) return;
  print_repair_line("set aside",
                    fmt::format("{} row(s) became dead letters instead", dead_letters));
  fmt::print("To see them, run beside the running relay: {}\n",
             advice_.to_relay({"dead-letters", "list"}));
}

void RepairText::print_relay(bool is_running) {
  print_repair_line(
      "relay", is_running ? "it runs the pipeline again" : "start it with its usual configuration");
}

/// Says which rows of the batch may still be unsent, and the command that sends them; or nothing.
std::string RepairText::advice_on_unsent(const SentBatch& sent) const {
  const auto& [batch, result] = sent;
  if (batch.rows == Batch::Rows::unproven) return advice_on_unproven(sent);
  if (batch.rows == Batch::Rows::undated) {
    return fmt::format(
        "Nothing tells which rows of {} were missed.\nTo send them all, with up to {} repeats, "
        "run beside the running relay: {}",
        batch.table(), result.withheld.value_or(0),
        advice_.to_relay({"republish", "--table", batch.table(), "--where", "true"}));
  }
  if (result.withheld) {
    return fmt::format(
        "{0} row(s) without a receipt were not sent, since they may have been delivered.\n{1}.\n"
        "To send them, with up to {0} repeats, run: {2}",
        *result.withheld, why_withheld(sent), apply_command("repeats", false));
  }
  if (result.answer.held_back == 0) return {};
  return fmt::format(
      "{} missed row(s) are for a topic that may be compacted, where a late event replaces a "
      "newer one.\nTo send them all the same, run: {}",
      result.answer.held_back, apply_command("repeats", false));
}

std::string RepairText::advice_on_unproven(const SentBatch& sent) const {
  const auto& [batch, result] = sent;
  if (!result.withheld && result.answer.held_back == 0) return {};
  AdvisedCommands::Words words = {"verify", "--republish-missing"};
  std::string text;
  if (result.withheld) {
    text = undecided_sentence(result) + "\n";
    words.emplace_back("--include-undecidable");
  }
  if (result.answer.meets_compaction) {
    text +=
        "Rows were not sent to a topic that may be compacted, where a late event replaces a "
        "newer one.\n";
    words.emplace_back("--allow-compacted");
  }
  if (batch.since) {
    const auto since = std::chrono::floor<std::chrono::milliseconds>(*batch.since);
    words.insert(words.end(),
                 {"--since", rfc3339_text(since.time_since_epoch().count()).value_or("@0")});
  }
  return text + "To send them at the risk of repeats, run: " + advice_.on_pipeline(words);
}

ExitCode RepairText::print_end(const std::vector<Gap>& open_gaps,
                               const std::vector<SentBatch>& late) const {
  if (open_gaps.empty()) {
    fmt::print("\nNothing is left to repair.\n");
    return kExitOk;
  }
  print_gap_lines("still open", open_gaps);
  return ask_about_gaps(open_gaps, late);
}

Gap::Decision RepairText::decision_on(const std::vector<SentBatch>& late) const {
  return advice_on_all(late).empty() ? Gap::Decision::rewrite : Gap::Decision::withheld;
}

std::vector<std::string> RepairText::advice_on_all(const std::vector<SentBatch>& late) const {
  std::vector<std::string> unsent;
  for (const SentBatch& sent : late) {
    if (sent.result.held > 0) {
      unsent.push_back(fmt::format(
          "{} row(s) stay in the outbox, because their keys are parked behind dead letters.\n"
          "To send them, retry or discard those letters, and run: {}",
          sent.result.held, apply_command(flags_.allow, false)));
    }
    if (sent.result.refused > sent.result.held) {
      unsent.push_back(
          fmt::format("{} row(s) were refused, and stay in the outbox.\nTo send them, remove the "
                      "cause, which a running relay logs, and run: {}",
                      sent.result.refused - sent.result.held, apply_command("", false)));
    }
    if (std::string advice = advice_on_unsent(sent); !advice.empty()) unsent.push_back(advice);
  }
  return unsent;
}

ExitCode RepairText::ask_about_gaps(const std::vector<Gap>& gaps,
                                    const std::vector<SentBatch>& late) const {
  const std::vector<std::string> unsent = advice_on_all(late);
  AdvisedCommands::Words accept = {"gaps", "accept"};
  for (const Gap& gap : gaps) {
    accept.insert(accept.end(), {"--number", std::to_string(gap.number)});
  }
  const char* const all_sent =
      "The rows that could be found are delivered, but nothing proves that no other is "
      "missing.\nIf rows "
      "were deleted, moved away or backdated, have the application write those events again.";
  return print_decision(
      fmt::format("{}\nTo give up what is still missing, run beside the running relay: {}",
                  unsent.empty() ? all_sent : join(unsent, "\n"), advice_.to_relay(accept)));
}

}  // namespace outrider
