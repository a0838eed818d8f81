#include "commands/repair/repair_command.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <utility>

#include "base/text.h"
#include "commands/repair/gap_filler.h"
#include "commands/repair/own_relay.h"
#include "commands/repair/repair_lock.h"
#include "commands/repair/repair_text.h"
#include "commands/repair/running_relay.h"
#include "commands/repair/service_relay.h"
#include "commands/shared/database/admin_session.h"
#include "commands/shared/database/checkpoint_place.h"
#include "commands/shared/flags/pipeline_choice.h"
#include "commands/shared/losses/kept_pause.h"
#include "commands/shared/relay/control_client.h"
#include "core/relay/recovery_rule.h"
#include "service/pipeline/pipeline.h"

namespace outrider {
namespace {

constexpr char kRepairName[] = "outrider_repair";
/// A relay that has just ended, or that its supervisor restarts in vain, holds the slot briefly.
constexpr std::chrono::seconds kFreeSlotPatience{10};
constexpr std::chrono::milliseconds kFreeSlotInterval{200};

class PipelineRepair {
 public:
  PipelineRepair(PipelineConfig config, const RepairFlags& flags, const AdvisedCommands& advice,
                 std::string socket, verify::Activity& activity, Log& log)
      : config_(std::move(config)),
        flags_(flags),
        advice_(advice),
        timeout_(flags.timeout_seconds),
        activity_(activity),
        log_(log),
        running_(std::move(socket), config_, advice, activity, timeout_) {}

  Result<ExitCode> run() {
    fmt::print("pipeline {}, slot \"{}\"\n", config_.name, config_.source.slot);
    OUTRIDER_TRY(session_, open_dsn(config_.source.dsn, {.application_name = kRepairName}));
    if (session_->pooled()) {
      OUTRIDER_TRY(lock_, open_dsn(config_.source.dsn, {.application_name = kRepairName}));
    }
    OUTRIDER_TRY(await_repair_lock(lock_ ? *lock_ : *session_, config_.source.slot, flags_.apply,
                                   activity_, kFreeSlotPatience));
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
    OUTRIDER_TRY(history_, find_history(*session_, damage_, state.gaps));
    OUTRIDER_TRY(const RepairPlan plan, plan_of("", state.gaps, missing));
    print_repair_plan(config_, plan);
    if (!flags_.apply) return end_of_plan(plan);
    OUTRIDER_TRY(const GapFiller::Outcome outcome, gap_filler().run(running_));
    return conclude(outcome);
  }

  Result<ExitCode> with_own_relay() {
    OUTRIDER_TRY(const Trouble foreign, examine_server());
    if (foreign) {
      print_repair_line("found", foreign->message);
      return print_decision("Is this the right server? " + foreign->hint);
    }
    OUTRIDER_TRY(accept_hosts());
    if (const std::string decision = decision_on_whole_table(); !decision.empty())
      return print_decision(decision);
    if (!damage_.has_begun && damage_.slot_loss.empty()) {
      fmt::print(
          "\nThere is nothing to repair: no checkpoint or receipt tells of this pipeline.\n");
      return kExitOk;
    }
    OUTRIDER_TRY(const UnsentRows unsent, count_unsent_rows(*session_, damage_));
    OUTRIDER_TRY(departures_, find_departures(*session_, damage_));
    OUTRIDER_TRY(history_, find_history(*session_, damage_, damage_.contents.gaps));
    const bool would_repeat = can_recover() && !unsent.empty() && recovery_would_repeat();
    if (would_repeat && allows_repeats()) config_.delivery.guarantee = Delivery::at_least_once;
    OUTRIDER_TRY(RepairPlan plan, plan_of(damage_.slot_loss, damage_.contents.gaps, unsent));
    plan.order = order_after_loss(would_repeat);
    if (plan.order == RepairPlan::Order::ahead) {
      OUTRIDER_TRY(plan.unordered, list_unordered_tables(*session_, config_));
    }
    print_repair_plan(config_, plan);
    if (would_repeat && flags_.allow.empty()) {
      return ask_order_or_repeats(
          "The last events in Kafka have no receipt, so order and exactly once conflict.");
    }
    if (!damage_.slot_loss.empty() && unsent.contains(damage_.unsortable_table) &&
        flags_.allow != "late") {
      return ask_for_key();
    }
    const bool has_suspects =
        plan.order == RepairPlan::Order::recovery && plan.may_be_changed && !unsent.empty();
    if (has_suspects && !asks_kafka() && !allows_repeats()) {
      return ask_order_or_repeats(
          fmt::format("Nothing tells whether {} were delivered before a change.", plan.unsent));
    }
    if (!flags_.apply) return end_of_plan(plan);
    if (needs_service() && !running_.status().has("name")) return ask_for_service();
    return apply_unless_paused(plan.order, has_suspects);
  }

  /// Whether the relay's recovery can send the rows of a lost slot, if no sent row was changed.
  bool can_recover() const {
    return !damage_.slot_loss.empty() && damage_.receipts_defect.empty() &&
           damage_.unsortable_table.empty() && config_.outbox.messages.prefixes.empty();
  }

  RepairPlan::Order order_after_loss(bool would_repeat) const {
    using Order = RepairPlan::Order;
    if (damage_.slot_loss.empty()) return Order::late;
    const bool is_declined =
        flags_.allow == "late" && (would_repeat || !departures_.objection.empty());
    if (can_recover() && !is_declined) return Order::recovery;
    // New receipts could displace the evidence of deleted rows before a gap records it. A gap of
    // logical messages stays open without that evidence.
    const bool keeps_evidence =
        departures_.clause().empty() || !config_.outbox.messages.prefixes.empty();
    const bool can_select = asks_kafka() || (damage_.receipts_defect.empty()
                                                 ? trusts_receipts()
                                                 : damage_.contents.delivered_until != WallTime());
    return keeps_evidence && can_select && damage_.mismatched_tables.empty() ? Order::ahead
                                                                             : Order::late;
  }

  /// The question comes before anything streams, which would end the choice.
  ExitCode ask_order_or_repeats(const std::string& why) const {
    return print_decision(fmt::format(
        "{}\nNothing was sent. To keep the order at the risk of those repeats, run: {}\n"
        "To repeat nothing, although missed rows may then come late, run: {}",
        why, apply_command("repeats", flags_.resume), apply_command("late", flags_.resume)));
  }

  ExitCode ask_for_service() const {
    return print_decision(
        "Only the service has the handler, so nothing was sent.\nStart the service, which stays up "
        "without its slot, and run beside it: " +
        apply_command(flags_.allow, flags_.resume));
  }

  ExitCode ask_for_key() const {
    const Error& fault = *damage_.key_fault;
    return print_decision(fmt::format(
        "{}, so its rows cannot be sent. They are safe.\nTo send them in order, {}, and run: {}\n"
        "To let newer events go first, run: {}",
        fault.message, fault.hint, apply_command(flags_.allow, flags_.resume),
        apply_command("late", flags_.resume)));
  }

  std::string apply_command(const std::string& allow, bool resumes) const {
    AdvisedCommands::Words words = {"--apply"};
    if (!allow.empty()) words.insert(words.end(), {"--allow", allow});
    if (resumes) words.emplace_back("--resume");
    return advice_.repair(words);
  }

  /// `outrider resume` needs a running relay, which a lost slot rules out.
  Result<ExitCode> apply_unless_paused(RepairPlan::Order order, bool has_suspects) {
    OUTRIDER_TRY(const auto is_paused, has_kept_pause(*session_, config_.source.slot));
    if (is_paused.value_or(false) && !flags_.resume) {
      return print_decision(
          "The pipeline is paused for all relays, so nothing was changed.\n"
          "To end the pause and send the rows, run: " +
          apply_command(flags_.allow, true));
    }
    GapFiller filler = gap_filler();
    if (has_suspects && asks_kafka()) {
      OUTRIDER_TRY(const std::string obstacle, filler.clear_for_recovery());
      if (!obstacle.empty()) return ask_order_or_repeats(obstacle);
    }
    if (is_paused.value_or(false)) OUTRIDER_TRY(end_kept_pause(*session_, config_.source.slot));
    OUTRIDER_TRY(const std::unique_ptr<RepairRelay> relay, relay_for(order));
    if (order == RepairPlan::Order::ahead) {
      OUTRIDER_TRY(const std::string before_slot,
                   read_before_slot_sql(*session_, config_.source.slot));
      OUTRIDER_TRY(filler.send_ahead(before_slot));
    }
    return apply_with(*relay, filler);
  }

  /// Returns a relay that does not read the slot yet.
  Result<std::unique_ptr<RepairRelay>> relay_for(RepairPlan::Order order) {
    RepairTerms terms{.slot_loss = damage_.slot_loss,
                      .owes_snapshot = damage_.contents.owes_snapshot(),
                      .has_receipts = damage_.receipts_position.is_valid(),
                      .has_checkpoint = damage_.checkpoint.has_value(),
                      .delivered_until = damage_.contents.delivered_until};
    if (order == RepairPlan::Order::recovery) terms.vouched = departures_.changed;
    if (!needs_service()) {
      return std::make_unique<OwnRelay>(config_, terms, activity_, log_, timeout_);
    }
    auto service = std::make_unique<ServiceRelay>(running_, config_, terms, activity_, timeout_);
    OUTRIDER_TRY(service->hold());
    return std::unique_ptr<RepairRelay>(std::move(service));
  }

  /// Reads the damage. Returns why the checkpoint or the receipts are not of this server.
  Result<Trouble> examine_server() {
    OUTRIDER_TRY(const auto sender, open_dsn(config_.source.dsn, {.application_name = kRepairName,
                                                                  .replication = true}));
    OUTRIDER_TRY(const QueryResult rows, sender->query("IDENTIFY_SYSTEM"));
    const SlotIdentity here{rows.text(0, "systemid"), rows.text(0, "dbname"), config_.source.slot,
                            static_cast<std::uint32_t>(rows.number(0, "timeline").value_or(0)),
                            sender->hosts()};
    here_ = here;
    std::optional<StoredPosition> stored;
    if (config_.delivery.witness) {
      OUTRIDER_TRY(const auto place, checkpoint_place_of(config_));
      OUTRIDER_TRY(stored, await_checkpoint(*place, here, timeout_));
    }
    OUTRIDER_TRY(damage_, examine_damage(*session_, config_, stored));
    if (damage_.slot_name_is_taken) {
      return Trouble(transient(
          fmt::format("slot \"{}\" does not belong to this database", config_.source.slot),
          "If not, correct source.dsn. If it is, another reader has taken the name of the lost "
          "slot: move that reader to another slot, and run this command again."));
    }
    if (stored) {
      const Lsn wal_end = Lsn::parse(rows.text(0, "xlogpos")).value_or(Lsn());
      const Result<> same = judge_server(here, wal_end, *stored, config_.sink());
      if (!same && same.error().code == "OLD_TIMELINE") {
        return Trouble(transient(same.error().message, "To do: " + same.error().hint));
      }
      if (!same) return Trouble(transient(same.error().message, adoption_advice()));
    }
    if (!damage_.is_other_server) return Trouble();
    return Trouble(transient("the receipts were written on another server", adoption_advice()));
  }

  /// To apply the repair is to say that this server is no copy beside its original.
  Result<> accept_hosts() {
    if (!damage_.checkpoint || check_same_hosts(here_, *damage_.checkpoint)) return {};
    print_repair_line(
        "hosts",
        fmt::format("the slot was last read at {}, and source.dsn names {}; go on only if "
                    "this server replaces the former one, and is no copy beside it",
                    join(damage_.checkpoint->identity.hosts, ", "), join(here_.hosts, ", ")));
    if (!flags_.apply) return {};
    OUTRIDER_TRY(const auto place, checkpoint_place_of(config_));
    return place->amend(here_, [this](StoredPosition& stored) {
      stored.identity.hosts = here_.hosts;
      return true;
    });
  }

  std::string adoption_advice() const {
    return "If not, correct source.dsn. If two servers in use have a slot of this name, give this "
           "pipeline a source.name.\nIf this server replaces the former one, and is no clone, "
           "run: " +
           advice_.on_pipeline({"adopt", "--apply"});
  }

  /// Empty unless the slot is lost, and nothing bounds the rows that it has missed.
  std::string decision_on_whole_table() const {
    const bool is_lost = !damage_.slot_loss.empty();
    if (!config_.delivery.witness && (is_lost || !damage_.has_slot)) {
      return fmt::format(
          "With delivery.witness: false, nothing tells what a lost slot has missed.\n"
          "Drop the slot if it is invalidated, and run as an administrator: {}\n"
          "Then start the relay. To send every row, or with --since TIME only the newer ones, "
          "run: {}",
          advice_.on_pipeline({"init", "--apply"}),
          advice_.to_relay({"republish", "--where", "true"}));
    }
    if (!is_lost || !damage_.contents.owes_snapshot()) return {};
    return "The slot was lost during its snapshot. To publish the whole table again, start once "
           "with: " +
           (needs_service() ? "delivery.on_slot_lost: recreate"
                            : advice_.run_with("delivery.on_slot_lost=recreate"));
  }

  bool needs_service() const { return capabilities_of(config_.sink()).only_in_service; }
  bool asks_kafka() const { return capabilities_of(config_.sink()).verifiable; }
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

  Result<RepairPlan> plan_of(const std::string& slot_loss, const std::vector<Gap>& gaps,
                             const UnsentRows& unsent) {
    OUTRIDER_TRY(std::vector<std::string> undated, gap_filler().list_undated());
    return RepairPlan{.slot_loss = slot_loss,
                      .lacks_snapshot = damage_.skips_commits,
                      .gaps = gaps,
                      .unsent = unsent.empty() ? "" : unsent_rows_words(unsent),
                      .receipts_defect = damage_.receipts_defect,
                      .trusts_receipts = trusts_receipts(),
                      .allows_repeats = allows_repeats(),
                      .may_be_changed = !departures_.objection.empty(),
                      .old_rows = history_.unsent_rows,
                      .departure = departures_.clause(),
                      .undated = std::move(undated)};
  }

  ExitCode end_of_plan(const RepairPlan& plan) const {
    const std::string apply = apply_command(flags_.allow, flags_.resume);
    if (plan.has_damage()) {
      fmt::print("\nNothing was changed. To do this, run it again with --apply: {}\n", apply);
      return kExitIncomplete;
    }
    if (plan.unsent.empty()) {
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

  Result<ExitCode> apply_with(RepairRelay& own, GapFiller& filler) {
    const auto work = [&]() -> Result<GapFiller::Outcome> {
      activity_.begin("running a relay until it has caught up");
      OUTRIDER_TRY(own.catch_up());
      activity_.clear_progress();
      if (const std::uint64_t rows = own.recovered_rows(); rows > 0) {
        print_repair_line(
            "sent", fmt::format("{} row(s) in a recovery, and any newer ones from the slot", rows));
      }
      if (const std::uint64_t letters = own.dead_letters(); letters > 0) {
        print_repair_line("set aside",
                          fmt::format("{} row(s) became dead letters instead", letters));
        fmt::print("To see them, run beside the running relay: {}\n",
                   advice_.to_relay({"dead-letters", "list"}));
      }
      return filler.run(own);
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

  GapFiller gap_filler() {
    return {config_,
            {damage_, departures_, history_, advice_, trusts_receipts(), allows_repeats(),
             needs_service() ? &running_ : nullptr},
            activity_,
            log_,
            timeout_};
  }

  ExitCode conclude(const GapFiller::Outcome& outcome) {
    activity_.clear_progress();
    if (!outcome.gaps.empty()) return print_gap_decision(outcome.gaps, outcome.withheld, advice_);
    fmt::print("\nNothing is left to repair.\n");
    return kExitOk;
  }

  PipelineConfig config_;
  const RepairFlags& flags_;
  const AdvisedCommands& advice_;
  const std::chrono::seconds timeout_;
  verify::Activity& activity_;
  Log& log_;
  RunningRelay running_;
  std::unique_ptr<SqlSession> session_;
  std::unique_ptr<SqlSession> lock_;  ///< Holds the repair's lock behind a pooler.
  SlotIdentity here_;
  Damage damage_;
  Departures departures_;
  History history_;
};

}  // namespace

Result<ExitCode> repair_command(const LoadRequest& request, GivenFlags given,
                                const RepairFlags& flags) {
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
  given.socket = flags.socket;
  const AdvisedCommands advice(std::move(given), loaded.config, *pipeline);
  return PipelineRepair(*pipeline, flags, advice, socket, activity, log).run();
}

}  // namespace outrider
