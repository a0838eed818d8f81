#include "commands/init/init_targets.h"

#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>
#include <set>
#include <utility>

#include "base/text.h"
#include "commands/forget_position/forget_command.h"
#include "config/references.h"
#include "config/secrets.h"
#include "core/route/outbox_layout.h"
#include "formats/debezium/outbox_columns.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

std::string quoted_yaml(const std::string& text) { return quote_doubling(text, '\''); }

/// Converts --slot, --publication and --table to --set overrides, to reuse the validation of --set.
void add_sets(const InitFlags& flags, std::vector<std::string>& sets) {
  const std::string pipeline = "pipelines." + (flags.pipeline.empty() ? "0" : flags.pipeline);
  if (!flags.slot.empty()) {
    sets.push_back(pipeline + ".source.slot=" + flags.slot);
  }
  if (!flags.publication.empty()) {
    sets.push_back(pipeline + ".source.publication=" + flags.publication);
  }
  if (flags.failover || flags.no_failover) {
    sets.push_back(pipeline + ".source.failover_slot=" + (flags.failover ? "true" : "false"));
  }
  if (!flags.tables.empty()) {
    sets.push_back(pipeline + ".outbox.tables=[" + join(flags.tables, ", ", quoted_yaml) + "]");
  }
}

ConninfoParameters only_keys(const ConninfoParameters& all,
                             std::initializer_list<const char*> keys) {
  ConninfoParameters some;
  for (const char* key : keys) {
    if (const auto found = all.find(key); found != all.end()) some.insert(*found);
  }
  return some;
}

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
  // With --upgrade or --only, --dsn may name a database that no pipeline reads, such as a
  // consumer's or the dead-letter database. It is then used unchanged.
  const bool elsewhere = (flags.upgrade || !flags.only.empty()) && admin.contains("dbname") &&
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

Result<> check_same_database(SqlSession& session, const PipelineConfig& pipeline,
                             const std::string& connected) {
  // If source.dsn cannot be resolved, do not check that --dsn names the same database: the
  // administrator may lack the environment variables that source.dsn refers to.
  const std::string wanted =
      parameters_without_passwords(pipeline.source.dsn).value_or(ConninfoParameters())["dbname"];
  if (wanted.empty() || wanted == connected) return {};
  // Accept a database name that the server does not know: it may be a pooler's alias.
  OUTRIDER_TRY(const QueryResult known,
               session.query("SELECT 1 FROM pg_catalog.pg_database WHERE datname = " +
                             quote_literal(wanted)));
  if (known.rows.empty()) return {};
  return fail(
      ErrorKind::configuration,
      fmt::format(R"(--dsn leads to database "{}", but the relay reads "{}" (source.dsn))",
                  connected, wanted),
      fmt::format("put {} in --dsn, or correct source.dsn", conninfo_text({{"dbname", wanted}})));
}

Result<> check_table_spelling(const std::string& typed, const ServerFacts& facts) {
  const Result<QualifiedName> folded = parse_table_name(typed);
  if (!folded || facts.find_table(*folded) != nullptr) return {};
  for (const QualifiedName& near : facts.near_names) {
    const std::string unquoted = near.schema + "." + near.table;
    if (near == *folded || (typed != unquoted && "public." + typed != unquoted)) continue;
    return fail(ErrorKind::configuration,
                fmt::format("without double quotes, {} means a new table {}, not the existing {}",
                            typed, quote_table_name(*folded), quote_table_name(near)),
                fmt::format("write {} in --table or outbox.tables, or lower case for a new table",
                            quoted_yaml(quote_table_name(near))));
  }
  return {};
}

}  // namespace

Result<ConninfoParameters> parameters_without_passwords(const SecretText& dsn) {
  const std::string& raw = dsn.raw;
  const Glyphs glyphs = split_leniently(raw);
  const auto offset = [&](std::size_t i) { return i < glyphs.size() ? glyphs[i].at : raw.size(); };
  std::string text;
  std::size_t copied = 0;
  for (const ConninfoValue& value : conninfo_values(glyphs)) {
    if (!value.key.ends_with("password") || offset(value.begin) < copied) continue;
    text += raw.substr(copied, offset(value.begin) - copied) + "x";
    copied = offset(value.end);
  }
  OUTRIDER_TRY(const std::string conninfo, resolve_conninfo({text + raw.substr(copied)}));
  return parse_conninfo(conninfo, "source.dsn");
}

ConninfoParameters server_of(const ConninfoParameters& all) {
  ConninfoParameters server = only_keys(all, {"host", "hostaddr", "port", "service"});
  if (!server.contains("service")) server.try_emplace("port", "5432");
  return server;
}

Result<> check_intended_target(SqlSession& session, const PipelineConfig& pipeline,
                               const ServerFacts& facts) {
  OUTRIDER_TRY(check_same_database(session, pipeline, facts.database));
  for (const std::string& typed : pipeline.outbox.tables) {
    OUTRIDER_TRY(check_table_spelling(typed, facts));
  }
  return {};
}

Result<LoadedConfig> load_for_init(LoadRequest request, const InitFlags& flags) {
  add_sets(flags, request.sets);
  request.complete = false;
  return load_config(request);
}

Result<PipelineConfig> choose_pipeline(const Config& config, const InitFlags& flags) {
  if (config.pipelines.empty() && flags.pipeline.empty()) return PipelineConfig{};
  OUTRIDER_TRY(const PipelineConfig* named, pipeline_named(config, flags.pipeline));
  return with_native_columns(*named);
}

Result<std::vector<InitTarget>> init_targets(const Config& config, const InitFlags& flags) {
  const bool names_one = !flags.pipeline.empty() || !flags.slot.empty() ||
                         !flags.publication.empty() || !flags.tables.empty();
  if (config.pipelines.size() > 1 && !names_one) return all_pipelines(config, flags);
  std::vector<InitTarget> targets(1);
  InitTarget& target = targets.front();
  OUTRIDER_TRY(target.pipeline, choose_pipeline(config, flags));
  target.siblings = config.pipelines;
  // A migration is printed where the relay's role and secrets need not exist.
  if (flags.migration && flags.dsn.empty()) return targets;
  const SecretText dsn = flags.dsn.empty() ? target.pipeline.source.dsn : SecretText{flags.dsn};
  OUTRIDER_TRY(target.conninfo, resolve_conninfo(dsn));
  return targets;
}

}  // namespace outrider
