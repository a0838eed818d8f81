#include "commands/init/init_targets.h"

#include <algorithm>
#include <set>
#include <utility>

#include "commands/shared/database/dsn_parts.h"
#include "commands/shared/flags/pipeline_choice.h"
#include "config/secrets.h"
#include "formats/debezium/outbox_columns.h"

namespace outrider {
namespace {

/// The servers and databases that appear in the source.dsn of any pipeline.
struct SourceDatabases {
  std::vector<ConninfoParameters> parameters;  ///< Each pipeline's parsed source.dsn.
  std::set<ConninfoParameters> servers;
  /// The distinct databases; each entry holds only "dbname", or is empty.
  std::set<ConninfoParameters> names;
};

Result<SourceDatabases> source_databases(const Config& config) {
  SourceDatabases sources;
  for (const PipelineConfig& pipeline : config.pipelines) {
    OUTRIDER_TRY(ConninfoParameters parameters, parameters_without_passwords(pipeline.source.dsn));
    sources.servers.insert(server_of(parameters));
    sources.names.insert(only_keys(parameters, {"dbname"}));
    sources.parameters.push_back(std::move(parameters));
  }
  const bool all_same = std::ranges::all_of(config.pipelines, [&](const PipelineConfig& each) {
    return each.source.dsn == config.pipelines.front().source.dsn;
  });
  for (std::size_t i = 0; i < config.pipelines.size() && !all_same; ++i) {
    if (sources.parameters[i].contains("dbname")) continue;
    return fail(ErrorKind::configuration,
                "source.dsn of pipeline \"" + config.pipelines[i].name + "\" names no database",
                "add dbname to it, or prepare the pipelines one by one with --pipeline");
  }
  return sources;
}

Result<std::vector<InitTarget>> all_pipelines(const Config& config, const InitFlags& flags) {
  OUTRIDER_TRY(const SourceDatabases sources, source_databases(config));
  OUTRIDER_TRY(const std::string admin_conninfo, resolve_conninfo({flags.dsn}));
  OUTRIDER_TRY(const ConninfoParameters admin, parse_conninfo(admin_conninfo, "--dsn"));
  // With --only, --dsn may name a database that no pipeline reads, such as a
  // consumer's or the dead-letter database. It is then used unchanged.
  const bool elsewhere = !flags.only.empty() && admin.contains("dbname") &&
                         !sources.names.contains(only_keys(admin, {"dbname"}));
  const bool one_server = sources.servers.size() == 1;
  if (!one_server && !elsewhere && server_of(admin) != server_of({})) {
    return fail(ErrorKind::configuration,
                "the pipelines are on several servers, and --dsn names one",
                "leave host and port out of --dsn to use its login on each, or name a pipeline of "
                "that server with --pipeline");
  }
  std::vector<InitTarget> targets;
  for (std::size_t i = 0; i < config.pipelines.size(); ++i) {
    InitTarget& target = targets.emplace_back();
    target.pipeline = with_native_columns(config.pipelines[i]);
    target.siblings = config.pipelines;
    SourceConfig& source = target.pipeline.source;
    source.failover_slot = (source.failover_slot || flags.failover) && !flags.no_failover;
    source.names_failover_slot |= flags.no_failover;
    target.conninfo = admin_conninfo;
    if (elsewhere) continue;
    ConninfoParameters own = only_keys(sources.parameters[i], {"dbname"});
    if (!one_server) own.merge(server_of(sources.parameters[i]));
    if (!one_server || sources.names.size() > 1) target.database = conninfo_text(own);
    if (flags.dsn.empty()) {
      if (flags.migration) continue;
      OUTRIDER_TRY(target.conninfo, resolve_conninfo(source.dsn));
      continue;
    }
    own.insert(admin.begin(), admin.end());
    if (!one_server) {
      // Copy the relay's TLS settings, so that they protect the administrator's password too.
      own.merge(only_keys(sources.parameters[i], {"sslmode", "sslrootcert", "sslcrl", "sslcrldir",
                                                  "channel_binding", "target_session_attrs"}));
    }
    target.conninfo = conninfo_text(own);
  }
  return targets;
}

}  // namespace

Result<LoadedConfig> load_for_init(LoadRequest request, const InitFlags& flags) {
  PipelineChoice choice{flags.pipeline, flags.slot, flags.publication, flags.tables};
  if (flags.failover || flags.no_failover) choice.failover_slot = flags.failover;
  return load_incomplete_config(std::move(request), choice);
}

Result<std::vector<InitTarget>> init_targets(const Config& config, const InitFlags& flags) {
  const bool names_one = !flags.pipeline.empty() || !flags.slot.empty() ||
                         !flags.publication.empty() || !flags.tables.empty();
  if (config.pipelines.size() > 1 && !names_one) return all_pipelines(config, flags);
  std::vector<InitTarget> targets(1);
  InitTarget& target = targets.front();
  OUTRIDER_TRY(target.pipeline, choose_pipeline(config, flags.pipeline));
  target.siblings = config.pipelines;
  // A migration is printed where the relay's role and secrets need not exist.
  if (flags.migration && flags.dsn.empty()) return targets;
  const SecretText dsn = flags.dsn.empty() ? target.pipeline.source.dsn : SecretText{flags.dsn};
  OUTRIDER_TRY(target.conninfo, resolve_conninfo(dsn));
  return targets;
}

}  // namespace outrider
