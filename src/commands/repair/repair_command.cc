#include "commands/repair/repair_command.h"

#include <fmt/format.h>

#include <chrono>
#include <memory>
#include <optional>
#include <utility>

#include "commands/repair/gap_filler.h"
#include "commands/repair/new_slot.h"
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
#include "core/relay/slot_judge.h"
#include "postgres/catalog/catalog_state.h"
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
        text_(config_, flags, advice),
        timeout_(flags.timeout_seconds),
        activity_(activity),
        log_(log),
        running_(std::move(socket), config_, advice, activity, timeout_) {}

  Result<ExitCode> run() {
    text_.print_heading();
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
    OUTRIDER_TRY(Damage damage, examine_damage(*session_, config_, std::nullopt));
    OUTRIDER_TRY(const SlotHolder::State state, running_.await_stream());
    OUTRIDER_TRY(make_plan(std::move(damage), state.gaps));
    if (!flags_.apply) return finish_plan();
    OUTRIDER_TRY(const GapFiller::Outcome outcome, filler_for(running_).fill_late());
    activity_.clear_progress();
    OUTRIDER_TRY(running_.await_decision(outcome.gaps, text_.decision_on(outcome.late_batches)));
    return text_.print_end(outcome.gaps, outcome.late_batches);
  }

  Result<ExitCode> with_own_relay() {
    Damage& damage = found_.damage;
    OUTRIDER_TRY(const Trouble foreign, examine_server(damage));
    if (foreign) return text_.ask_about_server(*foreign);
    OUTRIDER_TRY(accept_hosts(damage));
    if (const auto question = question_on_whole_table(config_, damage)) {
      return text_.ask(*question, found_);
    }
    if (!damage.has_begun && damage.slot_loss.empty()) return RepairText::print_never_begun();
    RepairText::print_slot_loss(damage.slot_diagnosis);
    if (flags_.apply) {
      OUTRIDER_TRY(const bool is_made,
                   make_missing_slot(*session_, config_, here_, damage, activity_, timeout_));
      if (is_made) RepairText::print_new_slot();
    }
    OUTRIDER_TRY(make_plan(damage, std::nullopt));
    if (!flags_.apply) return finish_plan();
    if (plan_.question) return text_.ask(*plan_.question, found_);
    if (needs_service() && !running_.status().has("name")) {
      return text_.ask(RepairQuestion::needs_service, found_);
    }
    return apply_unless_paused();
  }

  Result<> make_plan(Damage damage, const std::optional<std::vector<Gap>>& relay_gaps) {
    OUTRIDER_TRY(found_, look_at_recent_rows(*session_, config_, std::move(damage), relay_gaps));
    plan_ = plan_repair(config_, flags_.allow, found_);
    if (plan_.waives_exactly_once) config_.delivery.guarantee = Delivery::at_least_once;
    text_.print_plan(found_, plan_);
    return {};
  }

  /// With --apply, it is the relay that compares the older rows with their receipts.
  Result<ExitCode> finish_plan() {
    OUTRIDER_TRY(const UnsentRows older, count_older_rows(*session_, found_));
    RepairText::print_older_rows(older, plan_);
    if (plan_.question) return text_.ask(*plan_.question, found_);
    return text_.print_end_of_plan(found_, older);
  }

  /// `outrider resume` needs a running relay, which a lost slot rules out.
  Result<ExitCode> apply_unless_paused() {
    const std::string& slot = config_.source.slot;
    OUTRIDER_TRY(const auto is_paused, has_kept_pause(*session_, slot));
    if (is_paused.value_or(false) && !flags_.resume) {
      return text_.ask(RepairQuestion::paused, found_);
    }
    if (plan_.has_suspects && plan_.asks_kafka) {
      OUTRIDER_TRY(const BatchResult suspects, filler_for(running_).clear_suspects());
      if (suspects.withheld) return text_.ask_about_suspects(suspects);
    }
    if (is_paused.value_or(false)) OUTRIDER_TRY(end_kept_pause(*session_, slot));
    OUTRIDER_TRY(const std::unique_ptr<RepairRelay> relay, make_relay());
    GapFiller filler = filler_for(*relay);
    if (plan_.order == RepairPlan::Order::ahead) {
      const std::optional<StoredPosition>& stored = found_.damage.checkpoint;
      const std::uint32_t noted = stored ? CatalogState::decode(stored->catalog).slot_xmin : 0;
      OUTRIDER_TRY(const std::uint32_t slot_xmin, read_slot_xmin(*session_, slot, noted));
      OUTRIDER_TRY(filler.fill_ahead(slot_xmin));
    }
    return apply_with(*relay, filler);
  }

  /// Returns a relay that does not read the slot yet.
  Result<std::unique_ptr<RepairRelay>> make_relay() {
    const Damage& damage = found_.damage;
    RepairTerms terms{.slot_loss = damage.slot_loss,
                      .owes_snapshot = damage.contents.owes_snapshot(),
                      .has_receipts = damage.receipts_position.is_valid(),
                      .has_checkpoint = damage.checkpoint.has_value(),
                      .delivered_until = damage.contents.delivered_until};
    if (plan_.order == RepairPlan::Order::recovery) terms.vouched = found_.departures.changed;
    if (!needs_service()) {
      return std::make_unique<OwnRelay>(config_, terms, activity_, log_, timeout_);
    }
    auto service = std::make_unique<ServiceRelay>(running_, config_, terms, activity_, timeout_);
    OUTRIDER_TRY(service->hold());
    return std::unique_ptr<RepairRelay>(std::move(service));
  }

  /// Reads the damage. Returns why the checkpoint or the receipts are not of this server, without a
  /// hint if `adopt` is the remedy.
  Result<Trouble> examine_server(Damage& damage) {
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
    OUTRIDER_TRY(damage, examine_damage(*session_, config_, stored));
    if (damage.slot_name_is_taken) {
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
      if (!same) return Trouble(transient(same.error().message));
    }
    if (!damage.is_other_server) return Trouble();
    return Trouble(transient("the receipts were written on another server"));
  }

  /// To apply the repair is to say that this server is no copy beside its original.
  Result<> accept_hosts(const Damage& damage) {
    if (!damage.checkpoint || check_same_hosts(here_, *damage.checkpoint)) return {};
    RepairText::print_other_hosts(damage.checkpoint->identity, here_);
    if (!flags_.apply) return {};
    OUTRIDER_TRY(const auto place, checkpoint_place_of(config_));
    return place->amend(here_, [this](StoredPosition& stored) {
      stored.identity.hosts = here_.hosts;
      return true;
    });
  }

  bool needs_service() const { return capabilities_of(config_.sink()).only_in_service; }

  Result<ExitCode> apply_with(RepairRelay& own, GapFiller& filler) {
    const auto work = [&]() -> Result<GapFiller::Outcome> {
      activity_.begin("running a relay until it has caught up");
      OUTRIDER_TRY(own.catch_up());
      activity_.clear_progress();
      text_.print_recovery(own.recovered_rows(), own.dead_letters());
      OUTRIDER_TRY(GapFiller::Outcome filled, filler.fill_late());
      OUTRIDER_TRY(own.await_decision(filled.gaps, text_.decision_on(filled.late_batches)));
      return filled;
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
    if (presence == Presence::absent) running_.forget_exit();
    RepairText::print_relay(presence != Presence::absent);
    return text_.print_end(outcome->gaps, outcome->late_batches);
  }

  GapFiller filler_for(SlotHolder& relay) {
    return {{config_, found_, plan_, activity_, log_, timeout_}, *session_, relay};
  }

  PipelineConfig config_;
  const RepairFlags& flags_;
  const RepairText text_;
  const std::chrono::seconds timeout_;
  verify::Activity& activity_;
  Log& log_;
  RunningRelay running_;
  std::unique_ptr<SqlSession> session_;
  std::unique_ptr<SqlSession> lock_;  ///< Holds the repair's lock behind a pooler.
  SlotIdentity here_;
  RepairFindings found_;
  RepairPlan plan_;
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
