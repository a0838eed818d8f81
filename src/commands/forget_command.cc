#include "commands/forget_command.h"

#include <algorithm>
#include <cstdio>

#include "commands/admin_session.h"
#include "commands/adopt/stranded_letters.h"
#include "commands/checkpoint_place.h"
#include "commands/receipt_changes.h"
#include "commands/repair/loss_check.h"
#include "commands/sharing/pipeline_traces.h"
#include "outrider/base/text.h"
#include "outrider/config/secrets.h"
#include "outrider/model/remedy.h"
#include "postgres/client/conninfo.h"
#include "postgres/receipts/receipt_registry.h"

namespace outrider {
namespace {

constexpr char kName[] = "outrider_forget_position";

}  // namespace

Result<const PipelineConfig*> pipeline_named(const Config& config, const std::string& name) {
  if (name.empty() && config.pipelines.size() == 1) {
    return &config.pipelines.front();
  }
  const auto found = std::ranges::find(config.pipelines, name, &PipelineConfig::name);
  if (found == config.pipelines.end()) {
    return fail(ErrorKind::configuration,
                name.empty() ? "the configuration has several pipelines"
                             : "there is no pipeline \"" + name + "\"",
                config.pipelines.empty() ? "give a configuration with -c"
                                         : "name one with --pipeline: " +
                                               join(config.pipelines, ", ", &PipelineConfig::name));
  }
  return &*found;
}

std::string system_identifier_of(SqlSession& session) {
  const auto rows = session.query("SELECT system_identifier FROM pg_catalog.pg_control_system()");
  return rows ? rows->text(0, "system_identifier") : std::string();
}

namespace {

Result<std::string> database_of(const PipelineConfig& pipeline, const ForgetFlags& flags) {
  if (!flags.database.empty()) {
    return flags.database;
  }
  OUTRIDER_TRY(const std::string conninfo, resolve_conninfo(pipeline.source.dsn));
  OUTRIDER_TRY(const auto parameters, connection_parameters(conninfo, {}, 0));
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
Result<std::string> check_slot_is_free(const PipelineConfig& pipeline, bool force) {
  OUTRIDER_TRY(const std::string conninfo, resolve_conninfo(pipeline.source.dsn));
  ServerFacts facts;
  std::string system_id;
  SlotOwner owner;
  const auto look = [&]() -> Result<> {
    OUTRIDER_TRY(const auto session, SqlSession::open(conninfo, {.application_name = kName}));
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
  if (owner.kind != SlotOwner::Kind::own && !force) {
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
                                        const std::string& database) {
  const auto open = [&]() -> Result<std::unique_ptr<SqlSession>> {
    OUTRIDER_TRY(auto session, open_dsn(pipeline.source.dsn, {.application_name = kName}));
    OUTRIDER_TRY(const ServerFacts facts, read_server(*session, kName));
    if (facts.in_recovery || facts.database != database) session.reset();
    return session;
  };
  Result<std::unique_ptr<SqlSession>> opened = open();
  if (opened) return std::move(*opened);
  if (wants_receipts(pipeline)) {
    std::fprintf(stderr,
                 "outrider: warning: if the pipeline has receipts, run the command again when "
                 "source.dsn answers, since they hold a position too: %s\n",
                 opened.error().message.c_str());
  }
  return nullptr;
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

Result<> add_stranded_letters(Losses& losses, SqlSession& session, const PipelineConfig& pipeline,
                              const SlotIdentity& here, const Damage& damage) {
  if (!damage.is_other_server) return {};
  const std::string former = damage.checkpoint ? damage.checkpoint->identity.system_id : "";
  OUTRIDER_TRY(const StrandedLetters found, StrandedLetters::find(session, pipeline, here, former));
  if (found.letters() == 0) return {};
  losses.push_back(transient(std::to_string(found.letters()) +
                                 " dead letter(s) of the former server cannot be listed or retried",
                             kAdoptAdvice));
  return {};
}

}  // namespace

Result<> forget_command(const LoadRequest& request, const ForgetFlags& flags) {
  OUTRIDER_TRY(const LoadedConfig loaded, load_config(request));
  OUTRIDER_TRY(const PipelineConfig* pipeline, pipeline_named(loaded.config, flags.pipeline));
  OUTRIDER_TRY(const auto place, checkpoint_place_of(*pipeline));
  SlotIdentity identity;
  OUTRIDER_TRY(identity.database, database_of(*pipeline, flags));
  identity.slot = pipeline->source.slot;
  OUTRIDER_TRY(identity.system_id, check_slot_is_free(*pipeline, flags.force));
  OUTRIDER_TRY(const auto checkpoint, read_if_readable(*place, identity, flags.accept_loss));
  const std::unique_ptr<SqlSession> session = open_source(*pipeline, identity.database);
  Damage damage;
  Losses losses;
  if (session) {
    OUTRIDER_TRY(damage, examine_damage(*session, *pipeline, checkpoint));
    OUTRIDER_TRY(add_skipped_rows(losses, *session, damage));
    OUTRIDER_TRY(add_departed_rows(losses, *session, damage));
    OUTRIDER_TRY(add_stranded_letters(losses, *session, *pipeline, identity, damage));
  }
  add_open_gaps(losses, checkpoint);
  OUTRIDER_TRY(refuse_losses(losses, flags.accept_loss));
  OUTRIDER_TRY(place->forget(identity, flags.force));
  // Receipts that agree with the slot stop no start, and still protect the rows that wait in it.
  if (damage.receipts_fit_slot && losses.empty() && !damage.contents.owes_snapshot()) {
    std::printf("the position of slot \"%s\" in database \"%s\" is forgotten: the next start goes "
                "on from the slot, and the receipts stay\n",
                identity.slot.c_str(), identity.database.c_str());
    return {};
  }
  if (session && wants_receipts(*pipeline)) {
    OUTRIDER_TRY(restart_receipts(*session, identity.slot));
  }
  if (!damage.slot_loss.empty() && losses.empty()) {
    std::fprintf(stderr,
                 "outrider: warning: %s: any event that was written while no slot saw it is now "
                 "neither sent nor reported\n",
                 damage.slot_loss.c_str());
  }
  std::printf(
      "the position of slot \"%s\" in database \"%s\" is forgotten: the next start adopts the slot "
      "as it is, and rows it has passed, or the rest of an unfinished snapshot, are not looked "
      "for\n",
      identity.slot.c_str(), identity.database.c_str());
  return {};
}

}  // namespace outrider
