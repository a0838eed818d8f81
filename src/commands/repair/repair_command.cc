#include "commands/repair/repair_command.h"

#include <fmt/format.h>

#include <chrono>
#include <memory>
#include <optional>
#include <utility>

#include "commands/admin_session.h"
#include "commands/checkpoint_place.h"
#include "commands/control_client.h"
#include "commands/forget_command.h"
#include "commands/kept_pause.h"
#include "commands/repair/gap_filler.h"
#include "commands/repair/own_relay.h"
#include "commands/repair/repair_text.h"
#include "commands/repair/running_relay.h"
#include "outrider/model/remedy.h"
#include "outrider/relay/recovery_rule.h"
#include "pipeline/pipeline.h"

namespace outrider {
namespace {

constexpr char kRepairName[] = "outrider_repair";
constexpr char kOnlyWaitingRows[] =
    "No damage is known, but only a relay that has caught up can tell whether the slot has the "
    "waiting rows.\nTo find out, and to send those that it lacks, run the command again with "
    "--apply.";
/// A relay that has just ended, or that its supervisor restarts in vain, holds the slot briefly.
constexpr std::chrono::seconds kFreeSlotPatience{10};
constexpr std::chrono::milliseconds kFreeSlotInterval{200};

class PipelineRepair {
 public:
  PipelineRepair(PipelineConfig config, const RepairFlags& flags, std::string socket,
                 verify::Activity& activity, Log& log)
      : config_(std::move(config)),
        flags_(flags),
        timeout_(flags.timeout_seconds),
        activity_(activity),
        log_(log),
        running_(std::move(socket), config_, activity, timeout_) {}

  Result<ExitCode> run() {
    fmt::print("pipeline {}, slot \"{}\"\n", config_.name, config_.source.slot);
    OUTRIDER_TRY(session_, open_dsn(config_.source.dsn, {.application_name = kRepairName}));
    OUTRIDER_TRY(const bool is_held, await_holder());
    return is_held ? with_running_relay() : with_own_relay();
  }

 private:
  using Presence = RunningRelay::Presence;

  /// Returns true if the relay at the socket streams, and false if the slot is free.
  Result<bool> await_holder() {
    for (const MonoTime end = activity_.now().mono + kFreeSlotPatience;;) {
      OUTRIDER_TRY(const Presence presence, running_.await_presence());
      OUTRIDER_TRY(const ServerFacts server,
                   read_server(*session_, kRepairName, config_.source.slot));
      // A relay that has just lost its slot may not have noticed yet.
      const bool is_held =
          server.slot && server.slot->active && server.slot->database == server.database;
      if (is_held == (presence == Presence::streaming)) return is_held;
      if (activity_.now().mono >= end) {
        return fail(ErrorKind::fatal,
                    "no control socket leads to the reader of slot \"" + config_.source.slot + "\"",
                    "run the command beside that relay, name its socket with --socket, or stop "
                    "all relays of the slot first");
      }
      OUTRIDER_TRY(rest_for(activity_, kFreeSlotInterval));
    }
  }

  Result<ExitCode> with_running_relay() {
    OUTRIDER_TRY(damage_, examine_damage(*session_, config_, std::nullopt));
    OUTRIDER_TRY(const SlotHolder::State state, running_.await_stream());
    OUTRIDER_TRY(departures_, find_departures(*session_, damage_));
    UnsentRows missing;
    for (const Gap& gap : state.gaps) {
      if (gap.rows > 0 && !gap.rows_may_be_gone) missing[gap.table] += gap.rows;
    }
    // The relay may not have compared the tables with their receipts since a possible gap opened.
    if (missing.empty() && state.has_receipts) {
      OUTRIDER_TRY(missing, count_unsent_rows(*session_, damage_));
    }
    const RepairPlan plan = plan_of("", state.gaps, missing);
    print_repair_plan(config_, plan);
    if (!flags_.apply) return end_of_plan(plan);
    OUTRIDER_TRY(const GapFiller::Outcome outcome, fill_gaps(running_));
    return conclude(outcome);
  }

  Result<ExitCode> with_own_relay() {
    OUTRIDER_TRY(const Trouble foreign, examine_server());
    if (foreign) {
      print_repair_line("found", foreign->message);
      return print_decision("Is this the right server? To do: " + foreign->hint);
    }
    if (const char* const decision = decision_on_whole_table()) return print_decision(decision);
    if (!damage_.has_begun && damage_.slot_loss.empty()) {
      fmt::print(
          "\nThere is nothing to repair: no checkpoint or receipt tells of this pipeline.\n");
      return kExitOk;
    }
    OUTRIDER_TRY(const UnsentRows unsent, count_unsent_rows(*session_, damage_));
    OUTRIDER_TRY(departures_, find_departures(*session_, damage_));
    RepairPlan plan = plan_of(damage_.slot_loss, damage_.contents.gaps, unsent);
    const bool must_choose = plan.keeps_order && !unsent.empty() && recovery_would_repeat();
    if (must_choose && allows_repeats()) config_.delivery.guarantee = Delivery::at_least_once;
    plan.keeps_order &= !must_choose || allows_repeats();
    print_repair_plan(config_, plan);
    if (must_choose && flags_.allow.empty()) {
      return print_decision(
          "The last events in Kafka have no receipt, so order and exactly once conflict.\n"
          "To keep the order and repeat those events, run: outrider repair --apply --allow "
          "repeats\n"
          "To repeat none and send the missed rows late, run: outrider repair --apply --allow "
          "late");
    }
    return flags_.apply ? apply_unless_paused() : end_of_plan(plan);
  }

  /// `outrider resume` needs a running relay, which a lost slot rules out.
  Result<ExitCode> apply_unless_paused() {
    OUTRIDER_TRY(const auto is_paused, has_kept_pause(*session_, config_.source.slot));
    if (!is_paused.value_or(false)) return apply_with_own_relay();
    if (!flags_.resume) {
      return print_decision(
          "The pipeline is paused for all relays, so nothing was changed.\n"
          "To end the pause and send the rows, run the command again with --resume.");
    }
    OUTRIDER_TRY(end_kept_pause(*session_, config_.source.slot));
    return apply_with_own_relay();
  }

  /// Reads the damage. Returns why the checkpoint or the receipts are not of this server.
  Result<Trouble> examine_server() {
    OUTRIDER_TRY(const auto sender, open_dsn(config_.source.dsn, {.application_name = kRepairName,
                                                                  .replication = true}));
    OUTRIDER_TRY(const QueryResult rows, sender->query("IDENTIFY_SYSTEM"));
    const SlotIdentity here{rows.text(0, "systemid"), rows.text(0, "dbname"), config_.source.slot,
                            static_cast<std::uint32_t>(rows.number(0, "timeline").value_or(0))};
    std::optional<StoredPosition> stored;
    if (config_.delivery.witness) {
      OUTRIDER_TRY(const auto place, checkpoint_place_of(config_));
      OUTRIDER_TRY(stored, place->read(here));
    }
    OUTRIDER_TRY(damage_, examine_damage(*session_, config_, stored));
    if (damage_.slot_name_is_taken) {
      return Trouble(transient(
          fmt::format("slot \"{}\" does not belong to this database", config_.source.slot),
          "correct source.dsn. If it is right, another reader has taken the name of the lost "
          "slot: move that reader to another slot, and run this command again"));
    }
    if (stored) {
      const Lsn wal_end = Lsn::parse(rows.text(0, "xlogpos")).value_or(Lsn());
      const Result<> same = judge_server(here, wal_end, *stored, config_.sink());
      if (!same) return Trouble(same.error());
    }
    if (!damage_.is_other_server) return Trouble();
    return Trouble(transient("the receipts were written on another server", kAdoptAdvice));
  }

  /// Null unless the slot is lost, and nothing bounds the rows that it has missed.
  const char* decision_on_whole_table() const {
    const bool is_lost = !damage_.slot_loss.empty();
    if (!config_.delivery.witness && (is_lost || !damage_.has_slot)) {
      return "With delivery.witness: false, nothing tells what a lost slot has missed.\nDrop the "
             "slot if it is invalidated, run \"outrider init --apply\", start the relay, and "
             "choose "
             "the rows with: outrider republish --since TIME";
    }
    if (!is_lost || !damage_.contents.owes_snapshot()) return nullptr;
    return "The slot was lost during its snapshot. To publish the whole table again, start once "
           "with: outrider run --set delivery.on_slot_lost=recreate";
  }

  bool allows_repeats() const { return flags_.allow == "repeats"; }
  bool is_exactly_once() const { return config_.delivery.guarantee == Delivery::exactly_once; }
  bool trusts_receipts() const {
    return allows_repeats() ||
           (!is_exactly_once() && !damage_.receipts_were_deleted && departures_.objection.empty());
  }

  bool recovery_would_repeat() const {
    const std::optional<StoredPosition>& stored = damage_.checkpoint;
    return is_exactly_once() && stored && stored->exactly_once &&
           damage_.contents.stage != CheckpointContents::Stage::recovery &&
           !receipts_account_for(stored->point, damage_.receipts_position);
  }

  RepairPlan plan_of(const std::string& slot_loss, const std::vector<Gap>& gaps,
                     const UnsentRows& unsent) const {
    return {.slot_loss = slot_loss,
            .gaps = gaps,
            .unsent = unsent.empty() ? "" : unsent_rows_words(unsent),
            .doubt = damage_.doubt,
            .keeps_order = !slot_loss.empty() && damage_.doubt.empty() &&
                           departures_.objection.empty() &&
                           config_.outbox.messages.prefixes.empty(),
            .may_repeat = trusts_receipts(),
            .departure = departures_.clause()};
  }

  static ExitCode end_of_plan(const RepairPlan& plan) {
    if (!plan.has_damage()) {
      fmt::print("\n{}\n", plan.unsent.empty() ? "There is nothing to repair." : kOnlyWaitingRows);
      return kExitOk;
    }
    fmt::print("\nNothing was changed. To do this, run the command again with --apply.\n");
    return kExitIncomplete;
  }

  Result<ExitCode> apply_with_own_relay() {
    OwnRelay own(config_, damage_, activity_, log_, timeout_);
    const auto work = [&]() -> Result<GapFiller::Outcome> {
      activity_.begin("running a relay until it has caught up");
      OUTRIDER_TRY(own.catch_up());
      activity_.clear_progress();
      if (const std::uint64_t rows = own.recovered_rows(); rows > 0) {
        print_repair_line("sent", fmt::format("{} row(s) in a recovery", rows));
      }
      if (const std::uint64_t letters = own.dead_letters(); letters > 0) {
        print_repair_line("set aside",
                          fmt::format("{} row(s) became dead letters instead; see \"outrider "
                                      "dead-letters list\" beside the relay",
                                      letters));
      }
      return fill_gaps(own);
    };
    const Result<GapFiller::Outcome> outcome = work();
    activity_.begin("stopping that relay once its events in flight are acknowledged");
    const Result<> stopped = own.stop();
    activity_.clear_progress();
    if (!outcome) return fail(outcome.error());
    OUTRIDER_TRY(stopped);
    // A relay that was started meanwhile is still a standby, and takes the slot by itself.
    const Presence presence = running_.await_presence().value_or(Presence::streaming);
    if (presence == Presence::failed) OUTRIDER_TRY(running_.restart());
    print_repair_line("relay", presence == Presence::absent
                                   ? "start it with its usual configuration"
                                   : "it runs the pipeline again");
    return conclude(*outcome);
  }

  Result<GapFiller::Outcome> fill_gaps(SlotHolder& holder) {
    return GapFiller(config_, trusts_receipts(), departures_, holder, activity_, log_, timeout_)
        .run();
  }

  ExitCode conclude(const GapFiller::Outcome& outcome) {
    activity_.clear_progress();
    if (!outcome.gaps.empty()) return print_gap_decision(outcome.gaps, outcome.withheld);
    fmt::print("\nNothing is left to repair.\n");
    return kExitOk;
  }

  PipelineConfig config_;
  const RepairFlags& flags_;
  const std::chrono::seconds timeout_;
  verify::Activity& activity_;
  Log& log_;
  RunningRelay running_;
  std::unique_ptr<SqlSession> session_;
  Damage damage_;
  Departures departures_;
};

}  // namespace

Result<ExitCode> repair_command(const LoadRequest& request, const RepairFlags& flags) {
  OUTRIDER_TRY(const LoadedConfig loaded, load_config(request));
  OUTRIDER_TRY(const PipelineConfig* pipeline, pipeline_named(loaded.config, flags.pipeline));
  if (polls(*pipeline)) {
    fmt::print("There is nothing to repair: polling has no slot, and finds every unsent row.\n");
    return kExitOk;
  }
  CommandFlags control;
  control.socket = flags.socket;
  OUTRIDER_TRY(const auto loop, EventLoop::create());
  Log log(LogConfig{LogLevel::error, loaded.config.log.format});
  verify::Activity activity(*loop, pipeline->name, false);
  const std::string socket = control_socket_path(request, control).value_or("");
  return PipelineRepair(*pipeline, flags, socket, activity, log).run();
}

}  // namespace outrider
