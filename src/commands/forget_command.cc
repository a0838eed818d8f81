#include "commands/forget_command.h"

#include <algorithm>
#include <cstdio>

#include "commands/admin_session.h"
#include "commands/checkpoint_place.h"
#include "commands/receipt_changes.h"
#include "commands/sharing/pipeline_traces.h"
#include "outrider/base/text.h"
#include "outrider/config/secrets.h"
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

/// The receipts hold a position too.
Result<> forget_position_of_receipts(const PipelineConfig& pipeline, const std::string& database) {
  if (!wants_receipts(pipeline)) return {};
  OUTRIDER_TRY(const auto session, open_dsn(pipeline.source.dsn, {.application_name = kName}));
  OUTRIDER_TRY(const ServerFacts facts, read_server(*session, kName));
  if (facts.in_recovery || facts.database != database) return {};
  return restart_receipts(*session, pipeline.source.slot);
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
  OUTRIDER_TRY(place->forget(identity, flags.force));
  if (const Result<> done = forget_position_of_receipts(*pipeline, identity.database); !done) {
    std::fprintf(stderr,
                 "outrider: warning: if the pipeline has receipts, run the command again when "
                 "source.dsn answers, since they hold a position too: %s\n",
                 done.error().message.c_str());
  }
  std::printf(
      "the position of slot \"%s\" in database \"%s\" is forgotten: the next start adopts the slot "
      "as it is, and rows it has passed, or the rest of an unfinished snapshot, are not looked "
      "for\n",
      identity.slot.c_str(), identity.database.c_str());
  return {};
}

}  // namespace outrider
