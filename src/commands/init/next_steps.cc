#include "commands/init/next_steps.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <optional>

#include "base/text.h"
#include "commands/init/headers_column.h"
#include "commands/init/starter_config.h"
#include "commands/shared/database/admin_session.h"
#include "config/secrets.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/conninfo.h"
#include "postgres/client/sql_text.h"
#include "postgres/preflight/outbox_tables.h"

namespace outrider {
namespace {

/// What the server says of one pipeline. The defaults stand for a question without an answer.
struct SetupProgress {
  std::optional<bool> has_password;
  bool has_writer = false;
  bool has_relay = false;
};

/// Only a superuser may look.
std::optional<bool> role_has_password(SqlSession& session, const std::string& role) {
  const std::string sql = fmt::format(R"(
      SELECT rolpassword IS NOT NULL AS has_password
      FROM pg_catalog.pg_authid
      WHERE rolname = {role})",
                                      fmt::arg("role", quote_literal(role)));
  const Result<QueryResult> allowed =
      session.query("SELECT 1 WHERE pg_catalog.has_table_privilege('pg_authid', 'SELECT')");
  if (!allowed || allowed->rows.empty()) return std::nullopt;
  const Result<QueryResult> found = session.query(sql);
  if (!found || found->rows.empty()) return std::nullopt;
  return found->is_true(0, "has_password");
}

/// Whether a role that could be the application's may write events. Administrators and the relay
/// have their rights anyway, so they do not count.
bool has_writing_role(SqlSession& session, const PipelineConfig& pipeline,
                      const InitOptions& options) {
  const Result<TableRule> rule = TableRule::create(pipeline.outbox);
  if (!rule) return false;
  std::string rights = "true";
  if (!rule->empty()) {
    rights = fmt::format(R"(EXISTS (
        SELECT
        FROM ({tables}) o, {table_class} c
        WHERE pg_catalog.has_table_privilege(r.oid, c.oid, 'INSERT')))",
                         fmt::arg("tables", outbox_tables_sql(*rule)),
                         fmt::arg("table_class", kClassOfOutboxTableSql));
  }
  if (options.wants("messages", needs_message_functions(pipeline)) ||
      options.wants("emit", false)) {
    rights += " AND pg_catalog.has_schema_privilege(r.oid, 'outrider', 'USAGE')";
  }
  const std::string sql =
      fmt::format(R"(
      SELECT 1
      FROM pg_catalog.pg_roles r
      WHERE r.rolcanlogin AND NOT r.rolsuper
        AND r.rolname NOT IN (session_user, {relay})
        AND {rights}
      LIMIT 1)",
                  fmt::arg("relay", quote_literal(options.role)), fmt::arg("rights", rights));
  const Result<QueryResult> writers = session.query(sql);
  return writers && !writers->rows.empty();
}

SetupProgress read_progress(const InitTarget& target, const InitOptions& options) {
  constexpr char kApplication[] = "outrider_init";
  const auto opened = open_admin_session(target.conninfo, kApplication, "--dsn");
  if (!opened) return {};
  SqlSession& session = **opened;
  const Result<ServerFacts> server =
      read_server(session, kApplication, target.pipeline.source.slot);
  return {role_has_password(session, options.role),
          !options.app_role.empty() || has_writing_role(session, target.pipeline, options),
          server && server->slot && server->slot->active};
}

bool has_unsent_headers_column(const InitTarget& target) {
  if (!leaves_headers_to_default(target.pipeline.outbox, target.pipeline.route)) return false;
  const auto session = open_admin_session(target.conninfo, "outrider_init", "--dsn");
  ServerFacts facts;
  return session && read_catalogue(**session, target.pipeline, facts) &&
         should_map_headers(target.pipeline, facts);
}

/// The settings that init was given, or has assumed, and that no file holds yet.
std::string missing_settings(const PipelineConfig& pipeline, const InitFlags& flags,
                             bool has_headers_to_send) {
  const SourceConfig& source = pipeline.source;
  const std::string user = source_user(pipeline);
  const bool has_other_user = !user.empty() && !flags.role.empty() && user != flags.role;
  std::vector<std::string> settings;
  if (!flags.has_file || source.dsn.empty() || has_other_user) {
    settings.push_back("source.dsn with " +
                       (flags.role.empty() ? "the relay's role" : "user " + flags.role));
  }
  if (flags.has_file ? !flags.slot.empty() : source.slot != SourceConfig().slot) {
    settings.push_back("source.slot: " + source.slot);
  }
  if (flags.has_file ? !flags.publication.empty()
                     : source.publication != SourceConfig().publication) {
    settings.push_back("source.publication: " + source.publication);
  }
  // The commands that are advised for a connector's file repeat --table.
  if (flags.has_file ? !flags.tables.empty() && !flags.given.is_connector
                     : pipeline.outbox.tables != OutboxConfig().tables) {
    const auto as_yaml = [](const std::string& table) { return quote_doubling(table, '\''); };
    settings.push_back("outbox.tables: [" + join(pipeline.outbox.tables, ", ", as_yaml) + "]");
  }
  if (!flags.has_file && source.snapshot == SnapshotMode::initial) {
    settings.emplace_back("source.snapshot: initial");
  }
  if (has_headers_to_send) {
    settings.push_back(fmt::format("outbox.columns.headers: {}", kHeadersColumn));
  }
  return join(settings, ", ");
}

void add_configuration_steps(const std::vector<InitTarget>& targets, const InitFlags& flags,
                             std::vector<std::string>& steps) {
  const PipelineConfig& first = targets.front().pipeline;
  if (flags.write_config.empty()) {
    const std::string settings = missing_settings(
        first, flags, !flags.has_file && has_unsent_headers_column(targets.front()));
    if (!settings.empty()) steps.push_back("in the configuration: " + settings);
  } else if (first.source.dsn.empty() && std::getenv(kRelayPasswordVariable) == nullptr) {
    steps.push_back(
        fmt::format("put the relay's password in the variable {}", kRelayPasswordVariable));
  }
  const auto add_elsewhere = [&](const char* dsn, const char* helper) {
    steps.push_back(fmt::format(
        "in the database of {}: outrider init --only {} --role {} --dsn ADMINISTRATOR --apply", dsn,
        helper, shell_word(flags.role)));
  };
  const auto keeps_letters_elsewhere = [](const PipelineConfig& each) {
    return !each.dead_letters.dsn.empty() && each.dead_letters.topic.empty();
  };
  if (std::ranges::any_of(targets, keeps_letters_elsewhere, &InitTarget::pipeline)) {
    add_elsewhere("dead_letters.dsn", "dead_letters");
  }
  if (std::ranges::any_of(targets, keeps_checkpoints_elsewhere, &InitTarget::pipeline)) {
    add_elsewhere("delivery.checkpoint_dsn", "checkpoints");
  }
}

void add_headers_steps(const std::vector<InitTarget>& targets, std::vector<std::string>& steps) {
  for (const InitTarget& target : targets) {
    if (!has_unsent_headers_column(target)) continue;
    steps.push_back(fmt::format(
        "in pipeline {0}: outbox.columns.headers: {1}, or that column's values are not sent",
        target.pipeline.name, kHeadersColumn));
  }
}

void add_start_steps(const InitFlags& flags, bool needs_service, std::vector<std::string>& steps) {
  GivenFlags given = flags.given;
  if (!flags.has_file) {
    given = {};
    given.path = flags.write_config.empty() ? "FILE" : flags.write_config;
  }
  // Both commands are for all pipelines, so none is named.
  const AdvisedCommands advice(given, Config(), PipelineConfig());
  steps.push_back("check the set-up: " + advice.on_pipeline({"doctor"}));
  steps.push_back(needs_service ? "start the service that embeds the relay with " + given.path
                                : "start the relay: " + advice.on_pipeline({"run"}));
}

}  // namespace

std::string next_steps_text(const std::vector<InitTarget>& targets, const InitFlags& flags,
                            const InitOptions& options, bool has_news) {
  bool lacks_password = false;
  bool may_lack_password = false;
  bool lacks_writer = false;
  bool lacks_relay = false;
  bool needs_service = false;
  for (const InitTarget& target : targets) {
    const SetupProgress progress = read_progress(target, options);
    // A relay that holds the slot has logged in.
    if (!progress.has_relay && !flags.role.empty()) {
      lacks_password |= progress.has_password == false;
      may_lack_password |= progress.has_password != true;
    }
    lacks_writer |= !progress.has_writer;
    lacks_relay |= !progress.has_relay;
    needs_service |= capabilities_of(target.pipeline.sink()).only_in_service;
  }
  std::vector<std::string> steps;
  if (has_news && may_lack_password) {
    steps.push_back(fmt::format("give the role a password,{} in psql: \\password {}",
                                lacks_password ? "" : " if it has none yet,",
                                quote_identifier(flags.role)));
  }
  if (has_news) add_configuration_steps(targets, flags, steps);
  // A relay that runs without the option may be meant to, and doctor warns if a row has headers.
  if (flags.has_file && lacks_relay) add_headers_steps(targets, steps);
  if (has_news && lacks_writer) {
    steps.emplace_back(
        "let the application write events: run init again with --app-role ROLE added");
  }
  if (has_news && lacks_relay) add_start_steps(flags, needs_service, steps);
  return steps.empty() ? "" : "\nNext:\n  - " + join(steps, "\n  - ") + "\n";
}

std::string source_user(const PipelineConfig& pipeline) {
  // An administrator may lack the relay's password.
  const SecretText& dsn = pipeline.source.dsn;
  const auto parameters = connection_parameters(resolve_conninfo(dsn).value_or(dsn.raw), {});
  if (!parameters || !parameters->contains("user")) return {};
  const std::string& user = parameters->at("user");
  return user.find("${") == std::string::npos ? user : std::string();
}

}  // namespace outrider
