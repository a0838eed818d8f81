#include "commands/init_command.h"

#include <algorithm>
#include <cstdio>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "commands/doctor/doctor_reader.h"
#include "outrider/config/secrets.h"
#include "outrider/debezium/outbox_columns.h"
#include "outrider/route/outbox_layout.h"
#include "postgres/client/sql_session.h"
#include "postgres/client/sql_text.h"
#include "postgres/dead_letters/dead_letter_facts.h"
#include "postgres/preflight/platform.h"
#include "postgres/preflight/preflight_judge.h"
#include "postgres/preflight/server_facts.h"
#include "postgres/schema/init_sql.h"
#include "postgres/schema/schema_upgrade.h"

namespace outrider {
namespace {

constexpr char kName[] = "outrider_init";

std::string quoted_yaml(const std::string& text) { return quote_doubling(text, '\''); }

/// --slot, --publication and --table are --set in short, so that they are judged like it.
std::vector<std::string> sets_of(const InitFlags& flags) {
  const std::string pipeline = "pipelines." + (flags.pipeline.empty() ? "0" : flags.pipeline);
  std::vector<std::string> sets;
  if (!flags.slot.empty()) {
    sets.push_back(pipeline + ".source.slot=" + flags.slot);
  }
  if (!flags.publication.empty()) {
    sets.push_back(pipeline + ".source.publication=" + flags.publication);
  }
  if (flags.failover) {
    sets.push_back(pipeline + ".source.failover_slot=true");
  }
  if (!flags.tables.empty()) {
    sets.push_back(pipeline + ".outbox.tables=[" + join(flags.tables, ", ", quoted_yaml) + "]");
  }
  return sets;
}

/// Who may not do it is mostly the relay's own role, out of the configuration.
Error with_administrator_hint(Error error, const InitFlags& flags) {
  if (error.kind != ErrorKind::configuration) {
    return error;
  }
  const std::string who = "a superuser, or the database's owner with CREATEROLE and REPLICATION";
  if (flags.dsn.empty()) {
    error.hint =
        "source.dsn is the relay's connection and init needs an administrator's: give it as --dsn "
        "'host=… dbname=… user=postgres' (" +
        who + ")";
  } else {
    error.hint = "connect with --dsn as " + who;
  }
  return error;
}

Error with_hint_if_denied(Error error, const InitFlags& flags) {
  return error.code == "42501" ? with_administrator_hint(std::move(error), flags) : error;
}

struct Step {
  InitStatement statement;
  bool is_there = false;
};

Result<std::vector<Step>> look(SqlSession& session, std::vector<InitStatement> statements) {
  std::vector<Step> steps;
  for (InitStatement& statement : statements) {
    OUTRIDER_TRY(QueryResult rows, session.query(statement.present));
    steps.push_back({std::move(statement), !rows.rows.empty()});
  }
  return steps;
}

/// Runs statements in order, and says what each did.
class StepRunner {
 public:
  StepRunner(SqlSession& session, const ServerFacts& facts, const InitFlags& flags,
             std::size_t total)
      : session_(session), facts_(facts), flags_(flags), total_(total) {}

  Result<> run(const Step& step, std::size_t number) {
    const InitStatement& statement = step.statement;
    std::printf("[%zu/%zu] %s ... ", number, total_, statement.purpose.c_str());
    std::fflush(stdout);
    if (step.is_there) {
      std::printf("already there\n");
      return {};
    }
    auto done = session_.query(statement.sql);
    if (done && statement.part == InitPart::event_trigger) {
      done = session_.query(statement.present);
      if (done && done->rows.empty()) {
        std::printf("skipped: this role may not install it\n");
        return {};
      }
    }
    std::printf("%s\n", done ? "done" : "failed");
    std::fflush(stdout);
    return done ? Result<>() : fail(explain(std::move(done).error(), statement.part));
  }

 private:
  Error explain(Error error, InitPart part) const {
    if (part == InitPart::slot && error.code == "42710") {
      error.kind = ErrorKind::configuration;
      error.hint = "it belongs to another database of the server: choose another name (--slot)";
    } else if (part == InitPart::slot &&
               is_plugin_unavailable(error.code, error.message, Plugin::wal2json)) {
      error.kind = ErrorKind::configuration;
      error.hint = "install and allow wal2json on the server, or set source.plugin: pgoutput";
    } else if (error.code == "42501") {
      error.hint = "role \"" + facts_.role + "\" needs " + privilege_needed(part, facts_.database) +
                   (flags_.dsn.empty() ? "; give an administrator's connection as --dsn" : "");
    }
    return error;
  }

  SqlSession& session_;
  const ServerFacts& facts_;
  const InitFlags& flags_;
  const std::size_t total_;
};

/// What run would decide about the slot. Tables that are missing get a layout that suits both
/// plugins.
class SlotChoice {
 public:
  SlotChoice(const PipelineConfig& pipeline, const ServerFacts& facts,
             std::vector<QualifiedName> wanted)
      : pipeline_(pipeline), facts_(facts), wanted_(std::move(wanted)) {}

  /// `plan` names a plugin even where that cannot be used.
  Result<> choose(StartPlan& plan, std::optional<Plugin> instead = std::nullopt) const {
    const Case known{facts_, pipeline_.source, pipeline_.outbox, pipeline_.route, wanted_};
    return choose_plugin(known, usable_tables(known), instead, plan);
  }

  /// A script cannot fall back, so it names wal2json only where the server is known to allow it.
  Plugin for_script() const {
    StartPlan plan;
    static_cast<void>(choose(plan));
    StartPlan safe;
    const bool unsure = plan.fallback_plugin && !facts_.output_plugin_libraries;
    return unsure && choose(safe, plan.fallback_plugin) ? safe.plugin : plan.plugin;
  }

  /// Whether a failover slot, if that is asked for, is there or can be created.
  Result<> check_failover() const {
    if (!pipeline_.source.failover_slot || pipeline_.source.mode == SourceMode::polling) return {};
    OUTRIDER_TRY(check_new_failover_slot(facts_));
    if (!facts_.slot || facts_.slot->failover) return {};
    return fail(
        ErrorKind::configuration,
        "slot \"" + pipeline_.source.slot + "\" exists and is no failover slot",
        "stop the relay and run " + make_failover_slot_command(facts_, pipeline_.source.slot));
  }

 private:
  const PipelineConfig& pipeline_;
  const ServerFacts& facts_;
  const std::vector<QualifiedName> wanted_;
};

/// Each line begins with `prefix`, which makes it a comment in a script.
void print_patroni_advice(const char* prefix, const PipelineConfig& pipeline,
                          const ServerFacts& facts, Plugin plugin) {
  const SourceConfig& source = pipeline.source;
  if (facts.platform != Platform::patroni || source.mode == SourceMode::polling) return;
  std::vector<std::string> lines;
  if (source.failover_slot || (facts.slot && facts.slot->failover)) {
    lines = {"Patroni runs this server. From 4.1 on it leaves a failover slot alone: do not list",
             "the slot under slots:, and let PostgreSQL copy it to the standbys:",
             "  " + patroni_sync_slots_command(facts)};
  } else {
    lines = {"WARNING: Patroni runs this server, and drops any slot that it does not know of. As",
             "soon as the slot exists, and not before, list it (unless it is listed already):",
             "  " + patroni_keep_slot_command(facts, source.slot, to_string(plugin))};
  }
  std::printf("\n");
  for (const std::string& line : lines) {
    // A line break in a name must not end the comment.
    std::printf("%s%s\n", prefix, replace_all(replace_all(line, "\n", "\\n"), "\r", "\\r").c_str());
  }
}

void print_next_steps(const PipelineConfig& pipeline, const InitFlags& flags) {
  const SourceConfig defaults;
  std::string settings;
  if (pipeline.source.slot != defaults.slot) {
    settings += ", source.slot: " + pipeline.source.slot;
  }
  if (pipeline.source.publication != defaults.publication) {
    settings += ", source.publication: " + pipeline.source.publication;
  }
  std::printf("\nNext:\n");
  if (!flags.role.empty()) {
    std::printf("  - give the role a password, if it has none yet, in psql: \\password %s\n",
                flags.role.c_str());
  }
  std::printf("  - in the configuration: source.dsn with %s%s\n",
              flags.role.empty() ? "the relay's role" : ("user " + flags.role).c_str(),
              settings.c_str());
  if (!pipeline.dead_letters.dsn.empty() && pipeline.dead_letters.topic.empty()) {
    std::printf("  - in the database of dead_letters.dsn: psql -f sql/dead_letters.sql%s%s\n",
                flags.role.empty() ? "" : " -v role=", flags.role.c_str());
  }
  if (!pipeline.outbox.tables.empty()) {
    std::printf("  - let the application write the outbox: GRANT INSERT ON outbox TO app\n");
  }
  if (needs_message_functions(pipeline)) {
    std::printf("  - let the application send events: GRANT USAGE ON SCHEMA outrider TO app\n");
  }
  std::printf("  - outrider check-config -c FILE, then outrider run -c FILE\n");
}

Result<std::vector<Step>> plan_steps(SqlSession& session, const PipelineConfig& pipeline,
                                     const InitOptions& options) {
  OUTRIDER_TRY(std::vector<InitStatement> statements, init_statements(pipeline, options));
  return look(session, std::move(statements));
}

Result<> apply(SqlSession& session, const PipelineConfig& pipeline, InitOptions options,
               const ServerFacts& facts, const SlotChoice& choice, const InitFlags& flags) {
  StartPlan plan;
  const Result<> usable = choice.choose(plan);
  options.plugin = plan.plugin;
  OUTRIDER_TRY(std::vector<Step> steps, plan_steps(session, pipeline, options));
  for (const Step& step : steps) {
    const InitPart part = step.statement.part;
    if (!step.is_there && (part == InitPart::publication || part == InitPart::slot)) {
      OUTRIDER_TRY(check_wal_level(facts));
    }
    if (!step.is_there && part == InitPart::slot && !usable && !facts.slot) {
      return usable;
    }
  }
  StepRunner runner(session, facts, flags, steps.size());
  std::size_t index = 0;
  OUTRIDER_TRY(session.query("BEGIN"));
  for (; index < steps.size() && !steps[index].statement.alone; ++index) {
    if (Result<> done = runner.run(steps[index], index + 1); !done) {
      std::printf("rolled back: nothing was changed\n");  // By the end of the session.
      return done;
    }
  }
  OUTRIDER_TRY(session.query("COMMIT"));
  Result<> slot = index < steps.size() ? runner.run(steps.back(), steps.size()) : Result<>();
  if (!slot && plan.fallback_plugin &&
      is_plugin_unavailable(slot.error().code, slot.error().message, plan.plugin)) {
    std::printf("the server does not have or allow wal2json: the slot is made with pgoutput\n");
    OUTRIDER_TRY(choice.choose(plan, plan.fallback_plugin));
    options.plugin = plan.plugin;
    OUTRIDER_TRY(steps, plan_steps(session, pipeline, options));
    slot = runner.run(steps.back(), steps.size());
  }
  OUTRIDER_TRY(std::move(slot));
  print_next_steps(pipeline, flags);
  print_patroni_advice("", pipeline, facts, plan.plugin);
  return {};
}

/// A slot ends polling, and does not see what polling has left.
Result<bool> comes_from_polling(SqlSession& session, const PipelineConfig& pipeline) {
  if (pipeline.source.mode == SourceMode::polling || pipeline.outbox.tables.size() != 1) {
    return false;
  }
  OUTRIDER_TRY(const QualifiedName table, parse_table_name(pipeline.outbox.tables.front()));
  OUTRIDER_TRY(const QueryResult rows, session.query(polled_present_sql(table)));
  return !rows.rows.empty();
}

/// The version of schema outrider; nothing: there is none.
Result<std::optional<int>> schema_version(SqlSession& session) {
  OUTRIDER_TRY(const QueryResult there, session.query(schema_present_sql()));
  if (there.text(0, "has_table") != "t") return std::optional<int>();
  if (there.text(0, "has_version") != "t") return std::optional<int>(0);
  OUTRIDER_TRY(const QueryResult rows, session.query(schema_version_sql()));
  OUTRIDER_TRY(const int version,
               parse_schema_version(rows.rows.empty() ? std::nullopt : rows.rows.front().front()));
  return std::optional<int>(version);
}

Result<> upgrade(SqlSession& session, const InitFlags& flags) {
  OUTRIDER_TRY(const QueryResult server, session.query(server_statement(kName)));
  const std::string where = "schema outrider of database \"" + server.text(0, "database") + "\"";
  OUTRIDER_TRY(const std::optional<int> version, schema_version(session));
  if (!version) {
    return fail(ErrorKind::configuration,
                "there is nothing to upgrade: " + where + " has no dead-letter table",
                "make it with outrider init --apply, or name the database of dead_letters.dsn with "
                "--dsn");
  }
  OUTRIDER_TRY(const std::string sql, schema_upgrade_sql(*version));
  if (sql.empty()) {
    std::printf("nothing to do: %s has version %d, which is this release's\n", where.c_str(),
                *version);
    return {};
  }
  if (!flags.apply) {
    std::printf("-- %s: from version %d to %d\n\\set ON_ERROR_STOP on\nBEGIN;\n%sCOMMIT;\n",
                where.c_str(), *version, kDeadLetterSchemaVersion, sql.c_str());
    return {};
  }
  // Statements that are sent together are one transaction (manual, "Simple Query").
  if (auto done = session.query(sql); !done) {
    return fail(with_hint_if_denied(done.error(), flags));
  }
  std::printf("%s is upgraded from version %d to %d\n", where.c_str(), *version,
              kDeadLetterSchemaVersion);
  return {};
}

Result<> print_script(const PipelineConfig& pipeline, const InitOptions& options) {
  OUTRIDER_TRY(const std::string script, init_sql(pipeline, options));
  std::fputs(script.c_str(), stdout);
  return {};
}

}  // namespace

Result<PipelineConfig> choose_pipeline(LoadRequest request, const InitFlags& flags) {
  for (std::string& set : sets_of(flags)) {
    request.sets.push_back(std::move(set));
  }
  request.complete = false;
  OUTRIDER_TRY(LoadedConfig loaded, load_config(request));
  std::vector<PipelineConfig>& pipelines = loaded.config.pipelines;
  if (pipelines.empty() && flags.pipeline.empty()) {
    return PipelineConfig{};
  }
  std::string names;
  for (PipelineConfig& pipeline : pipelines) {
    if (flags.pipeline.empty() ? pipelines.size() == 1 : pipeline.name == flags.pipeline) {
      return with_native_columns(std::move(pipeline));
    }
    names += (names.empty() ? "" : ", ") + pipeline.name;
  }
  return fail(
      ErrorKind::configuration,
      flags.pipeline.empty() ? "the configuration has several pipelines"
                             : "there is no pipeline \"" + flags.pipeline + "\"",
      names.empty() ? "give a configuration with -c" : "name one with --pipeline: " + names);
}

Result<> init_command(const LoadRequest& request, const InitFlags& flags) {
  OUTRIDER_TRY(PipelineConfig pipeline, choose_pipeline(request, flags));
  OUTRIDER_TRY(std::string conninfo,
               resolve_conninfo(flags.dsn.empty() ? pipeline.source.dsn : SecretText{flags.dsn}));
  InitOptions options;
  options.role = flags.role;
  options.event_trigger = !flags.no_event_trigger;
  if (conninfo.empty()) {
    if (!flags.upgrade && !flags.apply) return print_script(pipeline, options);
    return fail(
        ErrorKind::configuration,
        std::string(flags.upgrade ? "--upgrade" : "--apply") + " needs a database to connect to",
        "give --dsn, or -c with a file whose pipeline has source.dsn");
  }
  auto opened = SqlSession::open(conninfo, {.application_name = kName});
  if (!opened) {
    return fail(flags.dsn.empty() ? with_administrator_hint(std::move(opened).error(), flags)
                                  : std::move(opened).error());
  }
  SqlSession& session = **opened;
  if (flags.upgrade) return upgrade(session, flags);
  ServerFacts facts;
  OUTRIDER_TRY(read_catalogue(session, pipeline, facts));
  options.database = facts.database;
  OUTRIDER_TRY(std::vector<QualifiedName> tables, parse_table_names(pipeline.outbox.tables));
  const SlotChoice choice(pipeline, facts, std::move(tables));
  OUTRIDER_TRY(choice.check_failover());
  OUTRIDER_TRY(const bool polled, comes_from_polling(session, pipeline));
  if (polled) {
    options.create_slot = false;
    std::printf(
        "-- The table is set up for polling: its slot is left to outrider change-over --to wal.\n");
  }
  if (flags.apply) return apply(session, pipeline, options, facts, choice, flags);
  if (facts.wal_level != "logical" && pipeline.source.mode != SourceMode::polling) {
    std::printf("-- wal_level is '%s' on this server. First %s.\n", facts.wal_level.c_str(),
                setting_hint(facts, {"wal_level", "logical"}).c_str());
  }
  options.plugin = choice.for_script();
  OUTRIDER_TRY(print_script(pipeline, options));
  print_patroni_advice("-- ", pipeline, facts, options.plugin);
  return {};
}

}  // namespace outrider
