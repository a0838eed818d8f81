#include "commands/take_over/take_over_command.h"

#include <algorithm>
#include <cstdio>
#include <utility>

#include "commands/doctor/doctor_reader.h"
#include "commands/shared/flags/connector_source.h"
#include "commands/shared/flags/pipeline_choice.h"
#include "commands/shared/losses/kept_gaps.h"
#include "commands/shared/losses/loss_check.h"
#include "commands/shared/losses/receipt_changes.h"
#include "commands/shared/start/start_check.h"
#include "commands/take_over/take_over_steps.h"
#include "core/route/outbox_layout.h"
#include "formats/debezium/import/import_transforms.h"
#include "formats/debezium/outbox_columns.h"
#include "postgres/client/sql_text.h"
#include "postgres/preflight/platform.h"
#include "service/pipeline/pipeline_check.h"

namespace outrider {
namespace {

using ReportLines = std::vector<std::string>;

// The numbers of the `outrider doctor` checks whose failure does not block a take-over.
constexpr int kFailoverCheck = 34;
constexpr int kPatroniCheck = 36;
constexpr int kPublicationCheck = 41;
constexpr int kCheckpointCheck = 69;  ///< Only for a gap that stays open.

void print_part(const char* heading, const ReportLines& lines) {
  if (lines.empty()) return;
  std::printf("%s\n", heading);
  for (const std::string& line : lines) std::printf("  - %s\n", line.c_str());
  std::printf("\n");
  std::fflush(stdout);
}

ReportLines differences_of_file(const ConnectorSource& connector) {
  ReportLines lines;
  for (const ImportedKey& key : connector.last().keys) {
    if (key.matters && !key.key.ends_with("plugin.name"))
      lines.push_back(key.key + ": " + key.note);
  }
  for (const std::string& notice : connector.last().notices) {
    // Omit notices that recommend `outrider take-over`, since the user is already running it.
    if (notice.find("take-over") == std::string::npos) lines.push_back(notice);
  }
  lines.emplace_back(
      "rows that the connector's initial snapshot has not sent yet are left out: let it finish");
  return lines;
}

/// Returns true if the pipeline relays messages from pg_logical_emit_message(). With Debezium's
/// router, it does so only if a transform is configured to decode them.
bool relays_messages(const PipelineConfig& pipeline) {
  return pipeline.route.router == RouterKind::debezium
             ? decodes_messages(pipeline.debezium.properties)
             : wanted_messages(pipeline.outbox, pipeline.route).any;
}

ReportLines differences_of_slot(const PipelineConfig& pipeline, const TakeOverPlan& plan,
                                const TakeOverFlags& flags) {
  const std::string slot = "slot \"" + pipeline.source.slot + "\"";
  const std::string plugin = to_string(plan.plugin);
  ReportLines lines = plan.warnings;
  lines.emplace_back(
      "the relay starts at the slot's confirmed position, not at the connector's offset: events "
      "since its last offset flush come again, with the same ids");
  if (!flags.new_slot.empty()) {
    lines.push_back("the relay reads slot \"" + flags.new_slot + "\", and " + slot +
                    " stays and keeps WAL");
  } else if (plan.old_plugin != plugin) {
    lines.push_back(slot + " changes from " + plan.old_plugin + " to " + plugin +
                    ": the connector can no longer start on it as it is configured");
  } else if (plan.copies) {
    lines.push_back(slot + " is replaced by a copy without two_phase");
  }
  if (plan.old_plugin == "decoderbufs" && relays_messages(pipeline)) {
    lines.emplace_back(
        "messages of pg_logical_emit_message(), which decoderbufs leaves out, become records");
  }
  if (plan.failover) {
    lines.emplace_back("the relay's slot is a failover slot");
  } else if (pipeline.source.failover_slot) {
    lines.emplace_back(
        "the slot stays an ordinary one: failover slots need a primary of 17 or later");
  }
  return lines;
}

ReportLines steps_of(const TakeOverPlan& plan) {
  ReportLines lines;
  if (!plan.publication_sql.empty()) {
    lines.push_back("under a brief share lock on the outbox: " + plan.publication_sql);
  }
  if (plan.needs_point) {
    lines.emplace_back("wait for the transactions that are open then to end");
    lines.emplace_back("wait for the connector, which has to run, to confirm past that point");
  }
  lines.emplace_back("wait for you to stop the connector");
  if (plan.copies) lines.push_back(std::string("copy the slot for ") + to_string(plan.plugin));
  return lines;
}

/// Runs doctor's checks on the state after the take-over, so that the connector is not stopped for
/// a relay that cannot start.
Result<> check_relay_will_start(DoctorInput input, const TakeOverPlan& plan,
                                const std::vector<int>& ignored_checks) {
  input.server = plan.afterwards;
  ReportLines warnings;
  ReportLines failures;
  for (const Check& check : judge_all(input)) {
    const Outcome& outcome = check.outcome;
    const bool failed = outcome.verdict == Verdict::fail;
    if (check.number == kPublicationCheck || (!failed && outcome.verdict != Verdict::warn))
      continue;
    const std::string line = "check " + std::to_string(check.number) + ", " + check.name;
    if (!failed || check.number == kFailoverCheck || check.number == kPatroniCheck ||
        std::ranges::count(ignored_checks, check.number) > 0) {
      warnings.push_back(line + ": " + outcome.found);
      continue;
    }
    failures.push_back(line + ": " + outcome.found);
    for (const std::string& fix : {outcome.fix.text, outcome.fix.note}) {
      if (!fix.empty()) failures.back() += "\n    " + fix;
    }
  }
  print_part("Warnings of outrider doctor", warnings);
  if (failures.empty()) return {};
  return fail(ErrorKind::configuration,
              "the relay would not work after the take-over, so nothing was changed:\n  " +
                  join(failures, "\n  "),
              "put this right, or pass --ignore-check NUMBER if it fails only on this machine");
}

/// Returns whether there are unsent rows, whose receipts then have to stay. Unless a relay has left
/// a checkpoint, it was the connector that took the slot past the receipts.
Result<bool> warn_of_unsent_rows(SqlSession& session, const DoctorInput& input) {
  Losses losses;
  if (const auto checkpoint = input.checkpoint.value_or(std::nullopt)) {
    OUTRIDER_TRY(const Damage damage, examine_damage(session, input.pipeline, checkpoint));
    OUTRIDER_TRY(add_skipped_rows(losses, session, damage));
    OUTRIDER_TRY(add_departed_rows(losses, session, damage));
  }
  OUTRIDER_TRY(const std::vector<Gap> kept, read_kept_gaps(session, input.pipeline.source.slot));
  add_open_gaps(losses, kept);
  warn_of_losses(losses,
                 "this gap stays open, may stop the relay, and keeps its rows from the clean-up; "
                 "after the take-over run \"outrider repair --apply\", or \"outrider "
                 "forget-position --accept-loss\" if the connector has sent these events");
  return !losses.empty();
}

void print_done(const PipelineConfig& pipeline, const TakeOverPlan& plan,
                const TakeOverFlags& flags) {
  if (flags.new_slot.empty()) {
    std::printf(
        "done: slot \"%s\" is ready for %s; start outrider run with the same file and any --set "
        "that you gave here, and leave the connector stopped\n",
        pipeline.source.slot.c_str(), to_string(plan.plugin));
    return;
  }
  const std::string old = quote_literal(pipeline.source.slot);
  if (plan.afterwards.platform == Platform::patroni && !plan.failover) {
    std::printf(
        "list the new slot at once, or Patroni drops it:\n  %s\n",
        patroni_keep_slot_command(plan.afterwards, flags.new_slot, to_string(plan.plugin)).c_str());
  }
  std::printf(
      "done: put \"%s\" into slot.name (source.slot), start outrider run, and leave the connector "
      "stopped\nthe old slot keeps WAL; this removes it only once the relay has passed it:\n"
      "  SELECT pg_drop_replication_slot(o.slot_name) FROM pg_replication_slots o, "
      "pg_replication_slots n WHERE o.slot_name = %s AND n.slot_name = %s AND n.active AND "
      "n.confirmed_flush_lsn > o.confirmed_flush_lsn;\n",
      flags.new_slot.c_str(), old.c_str(), quote_literal(flags.new_slot).c_str());
}

}  // namespace

Result<> take_over_command(const LoadRequest& request, const ConnectorSource* connector,
                           const TakeOverFlags& flags) {
  OUTRIDER_TRY(const LoadedConfig loaded, load_config(request));
  OUTRIDER_TRY(const PipelineConfig* named, pipeline_named(loaded.config, flags.pipeline));
  if (named->source.mode == SourceMode::polling) {
    return fail(ErrorKind::configuration, "a pipeline that polls reads no slot",
                "set source.mode: wal");
  }
  const PipelineConfig pipeline = with_native_columns(*named);
  TakeOverSession session(pipeline, flags);
  OUTRIDER_TRY(const TakeOverFacts facts, session.open());
  OUTRIDER_TRY(const TakeOverPlan plan, plan_take_over(pipeline, facts));
  DoctorInput input = read_input(loaded.config, pipeline, {}, check_pipeline(*named).problems);
  input.config_name = loaded.config_name;
  const bool is_relayed =
      input.more.holder_application == walsender_application_name(pipeline.source.slot);
  if (!plan.copies && is_relayed) {
    std::printf("done: a relay reads slot \"%s\" already\n", pipeline.source.slot.c_str());
    return {};
  }
  bool has_gap = false;
  if (!is_relayed) {
    OUTRIDER_TRY(has_gap, warn_of_unsent_rows(session.slots(), input));
  }
  std::vector<int> ignored_checks(flags.ignored_checks.begin(), flags.ignored_checks.end());
  if (has_gap) ignored_checks.push_back(kCheckpointCheck);
  // Without a checkpoint, receipts that the slot has passed begin anew, and nothing is recovered.
  if (!input.checkpoint.value_or(std::nullopt)) input.recovery.forecast.reset();
  ReportLines differences = connector != nullptr ? differences_of_file(*connector) : ReportLines();
  for (std::string& line : differences_of_slot(pipeline, plan, flags)) {
    differences.push_back(std::move(line));
  }
  print_part("What will differ", differences);
  OUTRIDER_TRY(check_relay_will_start(std::move(input), plan, ignored_checks));
  // With --ignore-check the user says that this machine does not see what the relay will see.
  if (flags.ignored_checks.empty()) OUTRIDER_TRY(check_own_tables(session.slots(), pipeline));
  print_part("Steps", steps_of(plan));
  if (!flags.apply && !flags.prepare) {
    // The user may have stopped the Debezium connector to change its publication, so advise leaving
    // it stopped, unless it must run to advance the slot to where pgoutput can decode.
    const bool is_stopped = !plan.needs_point && facts.server.slot && !facts.server.slot->active;
    std::printf("nothing was changed: leave the connector %s, and add --apply\n",
                is_stopped ? "stopped" : "running");
    return {};
  }
  OUTRIDER_TRY(run_take_over(session, plan));
  if (flags.prepare) {
    std::printf("prepared: stop the connector, then run the command with --apply\n");
  } else {
    // A connector writes no receipts. A relay whose slot only changes its plugin keeps its own.
    const std::string& slot = flags.new_slot.empty() ? pipeline.source.slot : flags.new_slot;
    if (!facts.server.in_recovery && !has_gap) {
      OUTRIDER_TRY(restart_stale_receipts(session.slots(), slot));
    }
    print_done(pipeline, plan, flags);
  }
  return {};
}

}  // namespace outrider
