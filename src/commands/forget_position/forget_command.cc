#include "commands/forget_position/forget_command.h"

#include <algorithm>
#include <cstdio>

#include "base/text.h"
#include "commands/shared/database/admin_session.h"
#include "commands/shared/database/checkpoint_place.h"
#include "commands/shared/database/pipeline_traces.h"
#include "commands/shared/flags/pipeline_choice.h"
#include "commands/shared/losses/kept_gaps.h"
#include "commands/shared/losses/loss_check.h"
#include "commands/shared/losses/receipt_changes.h"
#include "commands/shared/losses/stranded_letters.h"
#include "commands/shared/start/owner_check.h"
#include "config/secrets.h"
#include "core/model/remedy.h"
#include "postgres/client/conninfo.h"
#include "postgres/receipts/position_sql.h"
#include "postgres/receipts/receipt_registry.h"
#include "postgres/receipts/table_census.h"
#include "postgres/recovery/recovery_sql.h"

namespace outrider {
namespace {

constexpr char kName[] = "outrider_forget_position";

Result<std::string> database_of(const PipelineConfig& pipeline, const ForgetFlags& flags) {
  if (!flags.database.empty()) {
    return flags.database;
  }
  OUTRIDER_TRY(const std::string conninfo, resolve_conninfo(pipeline.source.dsn));
  OUTRIDER_TRY(const auto parameters, connection_parameters(conninfo, {}));
  for (const char* name : {"dbname", "user"}) {
    const auto at = parameters.find(name);
    if (at != parameters.end() && !at->second.empty()) {
      return at->second;
    }
  }
  return fail(ErrorKind::configuration, "source.dsn does not name a database",
              "name it with --database");
}

/// A relay that streams would go on without what tells it of a gap. Where the database does not
/// answer, which is usual in the middle of a move, nobody can tell. Returns the server's system
/// identifier, empty if it is not known.
Result<std::string> check_slot_is_free(const PipelineConfig& pipeline, const ForgetFlags& flags) {
  OUTRIDER_TRY(const std::string conninfo, resolve_conninfo(pipeline.source.dsn));
  ServerFacts facts;
  std::string system_id;
  SlotOwner owner;
  Result<> owned;
  const auto look = [&]() -> Result<> {
    OUTRIDER_TRY(const auto session, SqlSession::open(conninfo, {.application_name = kName}));
    if (!flags.accept_loss) owned = check_may_give_up_slot(*session, pipeline, true);
    OUTRIDER_TRY(facts, read_server(*session, kName, pipeline.source.slot));
    system_id = system_identifier_of(*session);
    OUTRIDER_TRY(owner, find_slot_owner(*session, pipeline));
    return {};
  };
  if (auto looked = look(); !looked) {
    std::fprintf(stderr,
                 "outrider: warning: could not check whether a relay reads slot \"%s\": %s\n",
                 pipeline.source.slot.c_str(), looked.error().message.c_str());
  }
  OUTRIDER_TRY(owned);
  if (owner.kind != SlotOwner::Kind::own && !flags.force) {
    return fail(foreign_slot_error(pipeline, owner));
  }
  if (!facts.slot || !facts.slot->active) {
    return system_id;
  }
  return fail(ErrorKind::configuration,
              "slot \"" + pipeline.source.slot + "\" is in use (process " +
                  std::to_string(facts.slot->active_pid) + "): nothing was forgotten",
              "stop every relay of this slot, then run the command again", "55006");
}

/// Null if source.dsn does not answer, or leads to another database.
std::unique_ptr<SqlSession> open_source(const PipelineConfig& pipeline,
                                        const std::string& database, bool& is_standby) {
  const auto open = [&]() -> Result<std::unique_ptr<SqlSession>> {
    OUTRIDER_TRY(auto session, open_dsn(pipeline.source.dsn, {.application_name = kName}));
    OUTRIDER_TRY(const ServerFacts facts, read_server(*session, kName));
    if (facts.database != database) session.reset();
    is_standby = facts.in_recovery;
    return session;
  };
  Result<std::unique_ptr<SqlSession>> opened = open();
  return opened ? std::move(*opened) : nullptr;
}

/// This command is also the way out of a checkpoint that cannot be read.
Result<std::optional<StoredPosition>> read_if_readable(CheckpointPlace& place,
                                                       const SlotIdentity& identity,
                                                       bool accepts_loss) {
  Result<std::optional<StoredPosition>> stored = place.read(identity);
  if (stored || (stored.error().kind == ErrorKind::transient && !accepts_loss)) return stored;
  std::fprintf(stderr, "outrider: warning: could not check for open gaps: %s\n",
               stored.error().message.c_str());
  return std::nullopt;
}

class Forgetting {
 public:
  Forgetting(const PipelineConfig& pipeline, const ForgetFlags& flags, CheckpointPlace& place,
             SlotIdentity identity)
      : pipeline_(pipeline), flags_(flags), place_(place), identity_(std::move(identity)) {}

  Result<> run() {
    OUTRIDER_TRY(look());
    if (flags_.accept_loss || losses_.empty()) return forget_all();
    if (!flags_.force) OUTRIDER_TRY(place_.check_unused(identity_));
    if (may_be_undrained_) return refuse_losses(losses_, false);
    OUTRIDER_TRY(forget_all_but_gaps());
    warn_of_losses(losses_,
                   "these events stay in an open gap, and the clean-up keeps their rows; once the "
                   "relay runs, send them with \"outrider repair --apply\" or \"outrider "
                   "republish\"; to give them up instead, run this command with --accept-loss");
    tell("the next start adopts the slot as it is, and reports the open gaps");
    return {};
  }

 private:
  Result<> look() {
    OUTRIDER_TRY(const auto checkpoint, read_if_readable(place_, identity_, flags_.accept_loss));
    gaps_ = CheckpointContents::of(checkpoint).gaps;
    bool is_standby = false;
    session_ = open_source(pipeline_, identity_.database, is_standby);
    // No gap could stand for these.
    Losses unkept;
    if (session_) {
      OUTRIDER_TRY(damage_, examine_damage(*session_, pipeline_, checkpoint));
      OUTRIDER_TRY(add_stranded_letters(unkept));
      add_unfinished_snapshot(unkept, damage_, AdvisedCommands(flags_.given, {}, pipeline_));
      gaps_ = damage_.contents.gaps;
    } else if (checkpoint && !is_torn_down(checkpoint)) {
      unkept.push_back(transient(
          "source.dsn does not lead to the database, so nothing shows that its slot is intact",
          "run the command again when the database answers"));
    }
    OUTRIDER_TRY(refuse_losses(unkept, flags_.accept_loss));
    add_open_gaps(losses_, gaps_);
    if (session_) OUTRIDER_TRY(look_at_slot());
    if (is_standby) session_.reset();  // It takes no writes.
    return {};
  }

  Result<> look_at_slot() {
    Losses found;
    OUTRIDER_TRY(add_departed_rows(found, *session_, damage_));
    const bool may_be_gone = !found.empty() || !damage_.uncounted.empty() ||
                             !pipeline_.outbox.messages.prefixes.empty();
    OUTRIDER_TRY(add_skipped_rows(found, *session_, damage_));
    if (found.empty()) add_untold_events(found, damage_, pipeline_);
    if (found.empty()) return add_former_slot();
    OUTRIDER_TRY(gaps_.emplace_back(), gap_of_lost_slot(*session_, damage_, may_be_gone));
    losses_.insert(losses_.begin(), found.begin(), found.end());
    return {};
  }

  /// Only receipts can tell on this server whether the slot of the former one was drained.
  Result<> add_former_slot() {
    if (!damage_.is_other_server || damage_.slot_loss.empty() || is_torn_down(damage_.checkpoint) ||
        damage_.contents.owes_snapshot()) {
      return {};
    }
    std::string why =
        pipeline_.outbox.messages.prefixes.empty() ? damage_.receipts_defect : kMessagesLeaveNoRows;
    for (const auto& [table, point] : damage_.tables) {
      if (!why.empty() || !point) continue;
      TableCensus census(table, *point, false);
      OUTRIDER_TRY(const QueryResult rows, scan_outbox(*session_, census.statement()));
      census.take(rows);
      if (census.newly_gone_from() || census.has_habitual_deletes()) {
        why = "somebody deletes rows of " + table.outbox;
      }
    }
    if (why.empty()) return {};
    may_be_undrained_ = true;
    losses_.insert(losses_.begin(),
                   transient(damage_.slot_loss + ", and nothing shows that it was drained: " + why,
                             "unless you have drained it, run \"outrider adopt\", which can send "
                             "the rows that are still in the table"));
    return {};
  }

  /// The relay would neither list nor retry them, and their rows may be gone.
  Result<> add_stranded_letters(Losses& losses) {
    if (!damage_.is_other_server) return {};
    const std::string former = damage_.checkpoint ? damage_.checkpoint->identity.system_id : "";
    OUTRIDER_TRY(const StrandedLetters found,
                 StrandedLetters::find(*session_, pipeline_, identity_, former));
    if (found.letters() == 0) return {};
    losses.push_back(transient(std::to_string(found.letters()) +
                                   " dead letter(s) of the former server could not be listed or "
                                   "retried any more",
                               kAdoptAdvice));
    return {};
  }

  /// Receipts that agree with the slot stop no start, and still protect the rows that wait in it.
  bool receipts_stay() const {
    return damage_.receipts_fit_slot && !damage_.contents.owes_snapshot();
  }

  Result<> forget_all() {
    OUTRIDER_TRY(refuse_losses(losses_, true));
    OUTRIDER_TRY(place_.forget(identity_, flags_.force));
    if (receipts_stay() && losses_.empty()) {
      tell("the next start goes on from the slot, and the receipts stay");
      return {};
    }
    if (session_ && wants_receipts(pipeline_)) {
      OUTRIDER_TRY(restart_receipts(*session_, identity_.slot));
      OUTRIDER_TRY(keep_gaps_with_receipts(*session_, identity_.slot, {}));
    }
    if (damage_.is_other_server && !damage_.slot_loss.empty() && losses_.empty()) {
      std::fprintf(stderr,
                   "outrider: warning: %s: any event that was written while no slot saw it is now "
                   "neither sent nor reported\n",
                   damage_.slot_loss.c_str());
    }
    tell(
        "the next start adopts the slot as it is, and rows it has passed, or the rest of an "
        "unfinished snapshot, are not looked for");
    return {};
  }

  // In this order, an interruption leaves the gaps on record, and the receipts as they were.
  Result<> forget_all_but_gaps() {
    if (!session_) return refuse_losses(losses_, false);
    bool is_kept = false;
    if (wants_receipts(pipeline_)) {
      OUTRIDER_TRY(is_kept, keep_gaps_with_receipts(*session_, identity_.slot, gaps_));
    }
    if (!is_kept) {
      OUTRIDER_TRY(is_kept, keep_gaps_in_checkpoint(*session_, pipeline_, place_, gaps_));
      return is_kept ? Result<>() : refuse_losses(losses_, false);
    }
    OUTRIDER_TRY(place_.forget(identity_, true));
    if (receipts_stay()) return {};
    const bool tell_unsent_rows = !damage_.tables.empty() || !damage_.uncounted.empty();
    if (!tell_unsent_rows || damage_.contents.owes_snapshot()) {
      return restart_receipts(*session_, identity_.slot);
    }
    OUTRIDER_TRY(
        session_->query(forget_receipts_position_sql(identity_.slot, damage_.is_other_server)));
    return {};
  }

  void tell(const char* next_start) const {
    std::printf("the position of slot \"%s\" in database \"%s\" is forgotten: %s\n",
                identity_.slot.c_str(), identity_.database.c_str(), next_start);
  }

  const PipelineConfig& pipeline_;
  const ForgetFlags& flags_;
  CheckpointPlace& place_;
  const SlotIdentity identity_;
  std::unique_ptr<SqlSession> session_;
  Damage damage_;
  std::vector<Gap> gaps_;
  Losses losses_;  ///< The same, for people.
  bool may_be_undrained_ = false;  ///< The first of them is a former server's slot, and no gap.
};

}  // namespace

Result<> forget_command(const LoadRequest& request, const ForgetFlags& flags) {
  OUTRIDER_TRY(const LoadedConfig loaded, load_config(request));
  OUTRIDER_TRY(const PipelineConfig* pipeline, pipeline_named(loaded.config, flags.pipeline));
  OUTRIDER_TRY(const auto place, checkpoint_place_of(*pipeline));
  SlotIdentity identity;
  OUTRIDER_TRY(identity.database, database_of(*pipeline, flags));
  identity.slot = pipeline->source.slot;
  OUTRIDER_TRY(identity.system_id, check_slot_is_free(*pipeline, flags));
  return Forgetting(*pipeline, flags, *place, std::move(identity)).run();
}

}  // namespace outrider
