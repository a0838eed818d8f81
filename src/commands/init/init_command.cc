#include "commands/init/init_command.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "commands/init/first_setup.h"
#include "commands/init/headers_column.h"
#include "commands/init/init_failover.h"
#include "commands/init/init_migration.h"
#include "commands/init/init_notice.h"
#include "commands/init/init_steps.h"
#include "commands/init/init_targets.h"
#include "commands/init/next_steps.h"
#include "commands/init/setup_questions.h"
#include "commands/init/starter_config.h"
#include "commands/shared/database/admin_session.h"
#include "commands/shared/database/existing_outbox.h"
#include "commands/shared/database/intended_target.h"
#include "commands/shared/start/owner_check.h"
#include "commands/shared/start/start_check.h"
#include "config/secrets.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/conninfo.h"
#include "postgres/client/sql_session.h"
#include "postgres/client/sql_text.h"
#include "postgres/dead_letters/dead_letter_facts.h"
#include "postgres/preflight/event_warnings.h"
#include "postgres/preflight/outbox_tables.h"
#include "postgres/preflight/platform.h"
#include "postgres/preflight/preflight_judge.h"
#include "postgres/preflight/server_abilities.h"
#include "postgres/preflight/server_facts.h"
#include "postgres/schema/dead_letter_schema.h"
#include "postgres/schema/emit_settings.h"
#include "postgres/schema/init_all_tables.h"
#include "postgres/schema/init_helpers.h"
#include "postgres/schema/init_matches.h"
#include "postgres/schema/init_polling.h"
#include "postgres/schema/init_receipts.h"
#include "postgres/schema/init_sql.h"
#include "postgres/schema/receipt_state.h"
#include "postgres/schema/setup_guard.h"
#include "service/pipeline/polled_overlap.h"
#include "service/pipeline/table_list_check.h"

namespace outrider {
namespace {

constexpr char kChangeOverFirst[] = "\nBefore the first start: outrider change-over --to wal\n";

constexpr char kEndOfPlan[] =
    "\nThe database was not changed. Add --apply to do this, or --sql to see the statements.\n";

constexpr char kName[] = "outrider_init";
constexpr char kPollingOffer[] =
    "poll the table, which needs no restart: add --set source.mode=polling";

void warn_from_init(const std::string& message, const std::string& hint) {
  std::fflush(stdout);
  std::fprintf(stderr, "outrider: warning: %s\n  hint: %s\n", message.c_str(), hint.c_str());
}

/// Makes a line a comment in a script.
const char* prefix_of(const InitFlags& flags) { return flags.prints_sql ? "-- " : ""; }

InitRun run_of(const InitFlags& flags) {
  return {flags.apply && std::ranges::count(flags.with, "emit") > 0, flags.write_config};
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

/// What run would decide about the slot, once init has created the publication or added the tables
/// that it lacks. Tables that are missing get a layout that suits both plugins. `plan` names a
/// plugin even where that cannot be used.
Result<> plan_slot(const PipelineConfig& pipeline, ServerFacts facts, StartPlan& plan,
                   std::optional<Plugin> instead = std::nullopt) {
  if (!facts.publication) {
    facts.publication = PublicationFacts{.publishes_insert = true, .via_root = true};
  }
  for (const OutboxFacts& table : facts.tables) {
    for (const auto& member : published_members(table)) facts.published.try_emplace(member.oid);
  }
  const Case known{facts, pipeline.source, pipeline.outbox, pipeline.route};
  return choose_plugin(known, usable_tables(known), instead, plan);
}

/// A script cannot fall back, so it names wal2json only where the server is known to allow it.
Plugin plugin_for_script(const PipelineConfig& pipeline, const ServerFacts& facts) {
  StartPlan plan;
  static_cast<void>(plan_slot(pipeline, facts, plan));
  StartPlan safe;
  const bool unsure = plan.fallback_plugin && !facts.output_plugin_libraries;
  return unsure && plan_slot(pipeline, facts, safe, plan.fallback_plugin) ? safe.plugin
                                                                          : plan.plugin;
}

/// Applies the default. A failover slot that is asked for must be there, or possible.
Result<> choose_failover(SqlSession& session, PipelineConfig& pipeline, const ServerFacts& facts) {
  SourceConfig& source = pipeline.source;
  OUTRIDER_TRY(const bool by_default, defaults_to_failover(session, pipeline, facts));
  source.failover_slot |= by_default;
  if (!source.failover_slot || source.mode == SourceMode::polling) return {};
  OUTRIDER_TRY(check_new_failover_slot(facts));
  if (!facts.slot || facts.slot->failover) return {};
  return fail(ErrorKind::configuration,
              "slot \"" + source.slot + "\" exists and is no failover slot",
              "stop the relay and run " + make_failover_slot_command(facts, source.slot));
}

/// Each line begins with `prefix`, which makes it a comment in a script.
std::string patroni_advice(const char* prefix, const PipelineConfig& pipeline,
                           const ServerFacts& facts, Plugin plugin) {
  const SourceConfig& source = pipeline.source;
  if (facts.platform != Platform::patroni || source.mode == SourceMode::polling) return {};
  std::vector<std::string> lines;
  if (source.failover_slot || (facts.slot && facts.slot->failover)) {
    lines = {"Patroni runs this server. A failover slot needs Patroni 5 or later on every node, or",
             "you have to drop the old slot on a former primary (doctor's check 34 says when).",
             "Do not list the slot under slots:, and let PostgreSQL copy it to the standbys:",
             "  " + patroni_sync_slots_command(facts)};
  } else {
    lines = {"WARNING: Patroni runs this server, and drops any slot that it does not know of. As",
             "soon as the slot exists, and not before, list it (unless it is listed already):",
             "  " + patroni_keep_slot_command(facts, source.slot, to_string(plugin))};
  }
  std::string text = "\n";
  for (const std::string& line : lines) text += prefix + as_comment_text(line) + "\n";
  return text;
}

std::string slot_advice(const char* prefix, const PipelineConfig& pipeline,
                        const ServerFacts& facts, Plugin plugin) {
  StartPlan plan;
  static_cast<void>(plan_slot(pipeline, facts, plan));
  const bool is_unusual = !facts.slot && plugin == Plugin::wal2json;
  return (is_unusual ? plugin_notice(prefix, pipeline.source, plan.plugin_reason) : "") +
         patroni_advice(prefix, pipeline, facts, plugin);
}

Result<Neighbours> survey(SqlSession& session, const ServerFacts& facts,
                          const PipelineConfig& pipeline,
                          const std::vector<InitStatement>& planned) {
  return survey_neighbours([&session](const std::string& sql) { return session.query(sql); },
                           facts.version_num, pipeline, planned);
}

/// Says whom the additions will affect. It is empty, or ends with an empty line.
std::string notice_of(const Neighbours* neighbours, const PipelineConfig& pipeline,
                      const ReceiptPlan& receipts, const std::vector<InitStatement>& adding) {
  // Each paragraph of a notice begins with an empty line.
  const std::string notice =
      receipts_notice("", receipts) + init_notice("", neighbours, pipeline, adding);
  return notice.empty() ? notice : notice.substr(1) + "\n";
}

/// What has become of one pipeline.
struct Prepared {
  std::string advice;  ///< To print after all the rest.
  bool has_news = true;  ///< If not, one line has said that all is there.
};

Result<> check_wal_level_or_offer_polling(const ServerFacts& facts) {
  Result<> checked = check_wal_level(facts);
  if (!checked) checked.error().hint += fmt::format("; or {}", kPollingOffer);
  return checked;
}

/// A slot for a table that the relay cannot read would only retain WAL.
Result<> check_existing_tables(PipelineConfig pipeline, const ServerFacts& facts,
                               const InitFlags& flags) {
  // A file that is yet to be written by hand may send to one topic, which needs no event type.
  if (pipeline.source.dsn.empty() && flags.write_config.empty()) pipeline.route.topic = "any";
  const Case known{facts, pipeline.source, pipeline.outbox, pipeline.route};
  for (const QualifiedName& name : facts.rule.names()) {
    if (facts.find_table(name) == nullptr) continue;
    Result<OutboxTable> table = check_table(known, name);
    if (table) continue;
    Error& error = table.error();
    if (error.cause == ErrorCause::missing_column) {
      error.hint +=
          "; init takes options by -c FILE, or as in "
          "--set outbox.columns.payload=COLUMN";
    }
    if (flags.apply && !facts.slot) return fail(std::move(error));
    warn_from_init(error.message, error.hint);
  }
  return {};
}

/// `usable` is the outcome of plan_slot().
Result<> check_steps(const std::vector<InitStep>& steps, const PipelineConfig& pipeline,
                     const ServerFacts& facts, const Result<>& usable) {
  for (const InitStep& step : steps) {
    const InitPart part = step.statement.part;
    if (!step.is_there &&
        (part == InitPart::publication || part == InitPart::all_tables || part == InitPart::slot)) {
      OUTRIDER_TRY(check_wal_level_or_offer_polling(facts));
    }
    if (step.is_there || part != InitPart::slot) continue;
    if (facts.slot) {
      std::printf("%s ... failed\n", step.statement.purpose.c_str());
      if (facts.slot->database == facts.database) {
        OUTRIDER_TRY(check_slot_created(*facts.slot, pipeline.source.slot));
      }
      return fail(ErrorKind::configuration,
                  "replication slot \"" + pipeline.source.slot + "\" already exists",
                  "it is physical, or belongs to another database of the server: choose another "
                  "name with source.slot or --slot");
    }
    if (!usable) return fail(usable.error());
  }
  return {};
}

/// `is_first`: no set-up was ever finished.
Result<Prepared> apply(SqlSession& session, const PipelineConfig& pipeline, InitOptions options,
                          const ServerFacts& facts, const InitFlags& flags, bool is_first = false) {
  StartPlan plan;
  const Result<> usable = plan_slot(pipeline, facts, plan);
  options.plugin = facts.may_replicate ? plan.plugin : plugin_for_script(pipeline, facts);
  OUTRIDER_TRY(std::vector<InitStep> steps, plan_steps(&session, pipeline, options));
  OUTRIDER_TRY(check_steps(steps, pipeline, facts, usable));
  const std::vector<InitStatement> adding = missing_statements(steps);
  OUTRIDER_TRY(const Neighbours before, survey(session, facts, pipeline, adding));
  StepRunner runner(session, facts, flags, notice_of(&before, pipeline, options.receipts, adding));
  std::size_t index = 0;
  bool commits = false;
  Result<> done = session.change_schema([&]() -> Result<> {
    runner.restart();
    for (index = 0; index < steps.size() && !steps[index].statement.alone; ++index) {
      OUTRIDER_TRY(runner.run(steps[index], index + 1));
    }
    if (is_first) OUTRIDER_TRY(note_unfinished_setup(session, pipeline.source));
    commits = true;
    return {};
  });
  if (!done) {
    runner.end_list();
    if (!commits) std::printf("rolled back: nothing was changed\n");
    return fail(std::move(done).error());
  }
  for (; done && index < steps.size(); ++index) done = runner.run(steps[index], index + 1);
  runner.end_list();
  if (!done && plan.fallback_plugin &&
      is_plugin_unavailable(done.error().code, done.error().message, plan.plugin)) {
    std::printf("the server does not have or allow wal2json: the slot is made with pgoutput\n");
    OUTRIDER_TRY(plan_slot(pipeline, facts, plan, plan.fallback_plugin));
    options.plugin = plan.plugin;
    OUTRIDER_TRY(steps, plan_steps(&session, pipeline, options));
    done = runner.run(steps.back(), steps.size());
    runner.end_list();
  }
  OUTRIDER_TRY(done ? runner.hand_over(pipeline) : done);
  if (is_first) {
    OUTRIDER_TRY(
        ask_about_rows_before_new_slot(session, pipeline, run_of(flags), runner.has_made_slot()));
  }
  if (!options.helpers_only && pipeline.source.mode == SourceMode::wal) {
    OUTRIDER_TRY(note_finished_setup(session, pipeline.source));
  }
  const bool is_newly_registered = is_first || !options.receipts.is_registered;
  if (options.receipts.registers && is_newly_registered && options.create_slot) {
    if (const Result<> begun = begin_registered_receipts(session, pipeline, facts.rule); !begun) {
      warn_from_init("the receipts could not begin yet: " + begun.error().message,
                     "nothing needs to be done: they begin when the relay next starts");
    }
  }
  if (!runner.has_told()) {
    print_nothing_to_add(facts.database);
    return Prepared{"", false};
  }
  // All is there by now, so a failure to look again is not one of init.
  const Neighbours after = survey(session, facts, pipeline, {}).value_or(before);
  return Prepared{
      tenant_migration_text("", pipeline, options) + init_reminder(before, after, pipeline) +
      failover_advice("", session, pipeline, options, facts) +
      (options.helpers_only ? "" : slot_advice("", pipeline, facts, plan.plugin))};
}

/// A new slot also misses the rows that commit during its creation, so they are counted afterwards.
Result<Prepared> apply_and_count_older_rows(SqlSession& session, const PipelineConfig& pipeline,
                                            const InitOptions& options, const ServerFacts& facts,
                                            const InitFlags& flags, bool is_first,
                                            std::vector<Error>& warnings) {
  Result<Prepared> applied = apply(session, pipeline, options, facts, flags, is_first);
  // The rows are the subject of a question then, now or in the next run.
  if (!applied && is_first) return applied;
  ServerFacts after;
  if (!read_catalogue(session, pipeline, after)) after = facts;
  after.slot.reset();
  warn_of_older_rows(session, pipeline, after, run_of(flags), warnings);
  return applied;
}

/// A slot ends polling, and does not see what polling has left.
Result<bool> comes_from_polling(SqlSession& session, const PipelineConfig& pipeline,
                                const TableRule& rule) {
  if (pipeline.source.mode == SourceMode::polling || rule.empty()) return false;
  // A tenant's migration names no index, so a match is known by its index of refused rows.
  std::string sql = fmt::format(
      "SELECT 1 FROM ({}) o, {} c, LATERAL (SELECT indpred FROM "
      "pg_catalog.pg_index WHERE indrelid = c.oid AND NOT o.listed OFFSET 0) i WHERE "
      "pg_catalog.pg_get_expr(i.indpred, c.oid) LIKE '%processed_at IS NULL%attempts > 0%'",
      outbox_tables_sql(rule), kClassOfOutboxTableSql);
  for (const QualifiedName& table : rule.names()) sql += " UNION ALL " + polled_present_sql(table);
  OUTRIDER_TRY(const QueryResult rows, session.query(sql + " LIMIT 1"));
  return !rows.rows.empty();
}

/// The slot of a pipeline that is now polled waits for `change-over --to polling`.
Result<bool> comes_from_wal(SqlSession& session, const PipelineConfig& pipeline) {
  if (pipeline.source.mode != SourceMode::polling) return false;
  OUTRIDER_TRY(const QueryResult rows,
               session.query("SELECT 1 FROM pg_catalog.pg_replication_slots WHERE database = "
                             "pg_catalog.current_database() AND slot_name = " +
                             quote_literal(pipeline.source.slot)));
  return !rows.rows.empty();
}

/// Whether the dead-letter table has lost the row with its version, as in a dump of the schema.
Result<bool> lacks_version(SqlSession& session) {
  OUTRIDER_TRY(const QueryResult objects, session.query(dead_letter_objects_present_sql()));
  if (objects.rows.empty()) return false;
  OUTRIDER_TRY(const QueryResult version, session.query(dead_letter_version_sql()));
  return version.rows.empty();
}

/// Prints the script, or else the plan. `session` is null if there is no database to look at.
/// `advice` is what else there is to say if anything is to be added.
Result<Prepared> show(const PipelineConfig& pipeline, const InitOptions& options,
                      SqlSession* session, const ServerFacts& facts, const InitFlags& flags,
                      std::string advice = {}) {
  // A script has every statement, since it may be run on another database.
  OUTRIDER_TRY(const std::vector<InitStep> steps,
               plan_steps(flags.prints_sql ? nullptr : session, pipeline, options));
  const std::vector<InitStatement> adding = missing_statements(steps);
  if (adding.empty() && !flags.prints_sql) {
    print_nothing_to_add(facts.database);
    return Prepared{"", false};
  }
  Neighbours surveyed;
  if (session != nullptr) {
    OUTRIDER_TRY(surveyed, survey(*session, facts, pipeline, adding));
  }
  const Neighbours* const neighbours = session != nullptr ? &surveyed : nullptr;
  if (!flags.prints_sql) {
    std::fputs(notice_of(neighbours, pipeline, options.receipts, adding).c_str(), stdout);
    print_init_plan(steps, facts.database);
    return Prepared{std::move(advice)};
  }
  const std::string notice =
      receipts_notice("-- ", options.receipts) + init_notice("-- ", neighbours, pipeline, adding);
  OUTRIDER_TRY(const std::string script, init_sql(pipeline, options, notice));
  std::fputs(script.c_str(), stdout);
  return Prepared{std::move(advice)};
}

Result<std::unique_ptr<SqlSession>> open_session(const InitTarget& target, const InitFlags& flags) {
  if (target.conninfo.empty()) {
    const std::string flag = flags.apply ? "--apply" : "--write-config";
    return fail(ErrorKind::configuration, flag + " needs a database to connect to",
                "give --dsn, or -c with a file whose pipeline has source.dsn");
  }
  auto opened =
      open_admin_session(target.conninfo, kName, flags.dsn.empty() ? "source.dsn" : "--dsn");
  if (!opened && flags.dsn.empty()) {
    return fail(with_administrator_hint(std::move(opened).error(), flags));
  }
  return opened;
}

Result<bool> has_subscribers(SqlSession& session, const PipelineConfig& pipeline) {
  OUTRIDER_TRY(const QueryResult carriers, session.query(receipt_carriers_sql(pipeline.source)));
  return !carriers.rows.empty();
}

void warn_of_slots(const InitTarget& target, ServerFacts& facts) {
  const PipelineConfig& pipeline = target.pipeline;
  if (facts.slot && facts.slot->database == facts.database && has_foreign_plugin(*facts.slot)) {
    warn_from_init(fmt::format("the relay cannot read slot \"{}\" ({})", pipeline.source.slot,
                               facts.slot->plugin),
                   kTakeOverHint);
  }
  for (const auto& each : target.siblings) std::erase(facts.idle_slots, each.source.slot);
  if (const auto idle = idle_slots_warning(facts, pipeline.source)) {
    warn_from_init(idle->message, idle->hint);
  }
}

Result<Prepared> show_whole(SqlSession& session, const PipelineConfig& pipeline,
                            InitOptions options, const ServerFacts& facts, const InitFlags& flags) {
  const char* const prefix = prefix_of(flags);
  if (!can_decode(facts) && pipeline.source.mode != SourceMode::polling) {
    fmt::print("{0}wal_level is '{1}' on this server. First {2}.\n{0}Or {3}\n", prefix,
               facts.wal_level, check_wal_level(facts).error().hint, kPollingOffer);
  }
  options.plugin = plugin_for_script(pipeline, facts);
  return show(pipeline, options, &session, facts, flags,
              failover_advice(prefix, session, pipeline, options, facts) +
                  slot_advice(prefix, pipeline, facts, options.plugin));
}

/// Not even a script is printed, since it would change what the owner reads.
Result<> check_is_owner(SqlSession& session, const PipelineConfig& pipeline,
                        const ServerFacts& facts, const InitFlags& flags) {
  const bool is_whole = flags.has_file || !flags.write_config.empty();
  OUTRIDER_TRY(const OwnerFindings owner, examine_owner(session, pipeline, facts, is_whole));
  return owner.refusal ? fail(*owner.refusal) : Result<>();
}

Result<> foresee_publication(const PipelineConfig& pipeline, ServerFacts& facts,
                             InitOptions& options) {
  if (options.all_tables) OUTRIDER_TRY(check_all_tables(pipeline.source, facts));
  options.all_tables = options.all_tables || has_all_tables_publication(facts);
  // The plugin is chosen as the relay would choose it once the publication is there.
  if (options.all_tables) {
    facts.publication =
        PublicationFacts{.all_tables = true, .publishes_insert = true, .via_root = true};
  }
  const Case known{facts, pipeline.source, pipeline.outbox, pipeline.route};
  options.has_generated = publishes_generated(known, usable_tables(known));
  return {};
}

/// Prints or applies what one pipeline needs.
Result<Prepared> prepare(const InitTarget& target, InitOptions options, const InitFlags& flags,
                         std::vector<Error>& warnings) {
  PipelineConfig pipeline = target.pipeline;
  options.all_tables = flags.all_tables && suits_all_tables(pipeline);
  if (target.conninfo.empty() && !flags.apply) {
    if (options.all_tables) OUTRIDER_TRY(check_all_tables(pipeline.source, {}));
    options.receipts = plan_receipts(pipeline, options);
    return show(pipeline, options, nullptr, {}, flags);
  }
  OUTRIDER_TRY(const std::unique_ptr<SqlSession> session, open_session(target, flags));
  ServerFacts facts;
  OUTRIDER_TRY(read_catalogue(*session, pipeline, facts));
  options.database = facts.database;
  options.lacks_version =
      options.wants("dead_letters", true) && lacks_version(*session).value_or(false);
  OUTRIDER_TRY(follow_installed_emit(*session, facts, pipeline, options, warnings));
  OUTRIDER_TRY(options.has_slot, comes_from_wal(*session, pipeline));
  if (!options.helpers_only) propose_columns(*session, pipeline, facts, run_of(flags), warnings);
  OUTRIDER_TRY(examine_polled_tables(*session, facts, pipeline, options, warnings));
  for (const OutboxFacts& table : facts.tables) options.existing.push_back(table.name);
  OUTRIDER_TRY(foresee_publication(pipeline, facts, options));
  if (options.helpers_only) {
    // Without a file, nothing says what the pipelines take.
    if (flags.has_file) {
      OUTRIDER_TRY(ask_about_added_messages(*session, pipeline, facts, options, run_of(flags)));
    }
    if (flags.apply) return apply(*session, pipeline, options, facts, flags);
    return show(pipeline, options, session.get(), facts, flags);
  }
  if (Result<> intended = check_intended_target(*session, pipeline, facts); !intended) {
    if (flags.apply) return fail(std::move(intended).error());
    warn_from_init(intended.error().message, intended.error().hint);
  }
  OUTRIDER_TRY(check_is_owner(*session, pipeline, facts, flags));
  if (pipeline.source.mode == SourceMode::wal) {
    OUTRIDER_TRY(check_no_take_over(facts, pipeline.source));
    OUTRIDER_TRY(check_existing_tables(pipeline, facts, flags));
  }
  warn_of_slots(target, facts);
  OUTRIDER_TRY(choose_failover(*session, pipeline, facts));
  OUTRIDER_TRY(check_cleanup_suits_tables(*session, pipeline));
  OUTRIDER_TRY(options.receipts, plan_receipts(*session, facts, pipeline, options));
  OUTRIDER_TRY(options.has_subscribers, has_subscribers(*session, pipeline));
  OUTRIDER_TRY(const bool polled, comes_from_polling(*session, pipeline, facts.rule));
  if (polled && !facts.slot && flags.delete_at_once) return fail(polled_rows_must_stay());
  const bool is_first = !polled && is_first_setup(*session, pipeline, facts, options);
  options.is_published_early = is_first && facts.publication;
  const auto ask = is_first ? ask_setup_questions : ask_about_added_messages;
  OUTRIDER_TRY(ask(*session, pipeline, facts, options, run_of(flags)));
  if (polled) {
    options.create_slot = false;
    fmt::print(
        "{}The table is set up for polling: its slot is left to outrider change-over --to wal.\n",
        prefix_of(flags));
  } else {
    warn_of_other_outboxes(*session, pipeline, facts, run_of(flags), warnings);
    if (flags.apply && (is_first || !facts.slot) && pipeline.source.mode == SourceMode::wal) {
      return apply_and_count_older_rows(*session, pipeline, options, facts, flags, is_first,
                                        warnings);
    }
    warn_of_older_rows(*session, pipeline, facts, run_of(flags), warnings);
  }
  if (!flags.apply) return show_whole(*session, pipeline, options, facts, flags);
  OUTRIDER_TRY(Prepared applied, apply(*session, pipeline, options, facts, flags));
  if (polled && !facts.slot) applied.advice += kChangeOverFirst;
  return applied;
}

Error naming_pipeline(Error error, const InitTarget& target, std::size_t targets) {
  if (targets > 1) error.message = "pipeline \"" + target.pipeline.name + "\": " + error.message;
  return error;
}

/// What can be refused before anything is changed or printed.
Result<> check_targets(const std::vector<InitTarget>& targets, const InitOptions& options,
                       const InitFlags& flags) {
  std::map<std::string, std::string> emit_tables;  // By database.
  bool polls = false;
  for (const InitTarget& target : targets) {
    polls = polls || target.pipeline.source.mode == SourceMode::polling;
    OUTRIDER_TRY(check_row_options(target.pipeline, options));
    if (auto statements = init_statements(target.pipeline, options); !statements) {
      return fail(naming_pipeline(std::move(statements).error(), target, targets.size()));
    }
    if (flags.prints_sql && as_comment_text(target.database) != target.database) {
      return fail(ErrorKind::configuration,
                  "psql cannot connect to a database whose name has a line break",
                  "use --apply, or print each pipeline's script with --pipeline");
    }
    const bool is_offline = flags.migration || (target.conninfo.empty() && !flags.apply);
    if (is_offline && flags.has_file && options.helpers.contains("messages")) {
      if (Result<> asked = ask_about_messages_by_file(target.pipeline, run_of(flags)); !asked) {
        return fail(naming_pipeline(std::move(asked).error(), target, targets.size()));
      }
    }
    if (!options.helpers.contains("emit")) continue;
    OUTRIDER_TRY(const QualifiedName table, parse_table_name(target.pipeline.outbox.tables[0]));
    const std::string name = quote_table_name(table);
    if (emit_tables.try_emplace(target.database, name).first->second != name) {
      return fail(
          ErrorKind::configuration,
          "outrider.emit() writes to one table, and the pipelines of a database have several",
          "run the command for each pipeline, with --pipeline NAME and the helpers that suit its "
          "table, and name emit for only one of them");
    }
  }
  if (flags.all_tables && std::ranges::none_of(targets, suits_all_tables, &InitTarget::pipeline)) {
    return fail(ErrorKind::configuration,
                "--all-tables is for a pipeline that reads the WAL and has a table pattern",
                "leave it out, or put a pattern such as tenant_*.outbox in outbox.tables");
  }
  for (const std::string helper : {"outbox_notify", "polling_refusals"}) {
    if (polls || options.helpers_only || !options.helpers.contains(helper)) continue;
    return fail(ErrorKind::configuration, "\"" + helper + "\" is for a table that is polled",
                "set source.mode: polling, or leave it out");
  }
  return {};
}

Result<> prepare_all(const std::vector<InitTarget>& targets, const InitOptions& options,
                     const InitFlags& flags, bool file_is_new, std::vector<Error>& warnings) {
  std::string advice;
  bool has_news = file_is_new;
  std::optional<Error> failure;
  for (const InitTarget& target : targets) {
    if (targets.size() > 1) {
      std::printf("%s%spipeline \"%s\"\n", &target == &targets.front() ? "" : "\n",
                  prefix_of(flags), target.pipeline.name.c_str());
    }
    if (flags.prints_sql && !target.database.empty()) {
      std::printf("\\connect -reuse-previous=on %s\n", quote_always(target.database).c_str());
    }
    Result<Prepared> done = prepare(target, options, flags, warnings);
    if (done) advice += done->advice;
    has_news |= done && done->has_news;
    if (!done) failure = naming_pipeline(std::move(done).error(), target, targets.size());
    // The administrator gets the statements of all pipelines at once.
    if (failure && failure->code != kInitLacksPrivilege) break;
  }
  if (failure) return fail(std::move(*failure));
  if (file_is_new) {
    fmt::print("{}configuration {} ... written\n", prefix_of(flags),
               as_comment_text(flags.write_config));
  }
  if (flags.apply && !options.helpers_only) {
    std::fputs(next_steps_text(targets, flags, options, has_news).c_str(), stdout);
  }
  std::fputs(advice.c_str(), stdout);
  if (has_news && !flags.apply && !flags.prints_sql) std::fputs(kEndOfPlan, stdout);
  if (std::ranges::any_of(targets, needs_message_functions, &InitTarget::pipeline)) return {};
  const PipelineConfig& first = targets.front().pipeline;
  if (const auto skipped = skipped_messages_warning(options.helpers.contains("messages"),
                                                    first.source, first.outbox, first.route)) {
    warnings.push_back(*skipped);
  }
  return {};
}

/// Returns whether the file is new. The target gets the column mapping that the file has.
Result<bool> write_starter(LoadedConfig loaded, InitTarget& target, const InitFlags& flags) {
  if (flags.write_config == "-" || loaded.config.pipelines.size() > 1) {
    return fail(ErrorKind::configuration, "--write-config writes one pipeline to a file",
                "give it a file's name, and set options of one pipeline only");
  }
  OUTRIDER_TRY(const std::unique_ptr<SqlSession> session, open_session(target, flags));
  OUTRIDER_TRY(const QueryResult who,
               session->query("SELECT pg_catalog.current_database() AS name, session_user AS who"));
  const AdminLogin admin{target.conninfo, who.text(0, "name"), who.text(0, "who")};
  OUTRIDER_TRY(std::string text, starter_config_text(loaded, flags, admin));
  PipelineConfig& pipeline = target.pipeline;
  // The file may be from a run before there was a table, and so without the mapping below.
  if (file_has_text(flags.write_config, text)) return false;
  ServerFacts facts;
  OUTRIDER_TRY(read_catalogue(*session, pipeline, facts));
  if (should_map_headers(pipeline, facts) &&
      loaded.origins.try_emplace("pipelines[0].outbox.columns.headers").second) {
    loaded.config.pipelines.resize(1);
    loaded.config.pipelines.front().outbox.columns.headers = kHeadersColumn;
    pipeline.outbox.columns.headers = kHeadersColumn;
    OUTRIDER_TRY(text, starter_config_text(loaded, flags, admin));
  }
  if (file_has_text(flags.write_config, text)) return false;
  if (session->pooled() && pipeline.source.mode == SourceMode::wal && pipeline.source.dsn.empty()) {
    warn_from_init("--dsn seems to lead to a connection pooler, and not all can carry the WAL",
                   "PgBouncer can from 1.23 on; if doctor's check 14 fails, give source.dsn in the "
                   "new file the host and port of PostgreSQL itself");
  }
  return create_config_file(flags.write_config, text);
}

/// A connector's file logs in as its database.user, so receipts are of use only to that role.
std::string role_for_connector(const PipelineConfig& pipeline, const InitOptions& options) {
  if (pipeline.delivery.receipts != Receipts::on && !options.helpers.contains("receipts")) {
    return options.role;
  }
  const std::string user = source_user(pipeline);
  return user.empty() ? options.role : user;
}

}  // namespace

Result<> init_command(LoadRequest request, InitFlags flags) {
  // Output that goes to a file or a program is taken for a script.
  flags.prints_sql |= !flags.apply && isatty(STDOUT_FILENO) != 1;
  InitOptions options;
  options.role = flags.role;
  options.event_trigger = !flags.no_event_trigger;
  options.app_role = flags.app_role;
  options.minimal_grants = flags.minimal_grants;
  options.payload_type = flags.payload_type;
  if (flags.delete_at_once || flags.keep_rows) options.delete_at_once = flags.delete_at_once;
  options.helpers_only = !flags.only.empty();
  OUTRIDER_TRY(options.helpers, parse_helper_names(options.helpers_only ? flags.only : flags.with));
  if (!flags.write_config.empty()) {
    // The variable may name the file that is yet to be written.
    std::erase_if(request.environment,
                  [](const auto& each) { return each.first.starts_with("OUTRIDER_CONFIG"); });
    if (options.helpers.contains("messages")) {
      request.sets.insert(request.sets.begin(), "pipelines.0.outbox.messages.prefixes=[outrider]");
    }
    if (!flags.pipeline.empty()) {
      request.sets.push_back("pipelines.0.name=" + std::exchange(flags.pipeline, {}));
    }
  }
  const bool is_connector = static_cast<bool>(request.translate);
  OUTRIDER_TRY(const LoadedConfig loaded, load_for_init(std::move(request), flags));
  flags.has_file = !loaded.config_name.empty();
  if (is_connector && !flags.names_role && !loaded.config.pipelines.empty()) {
    flags.role = options.role = role_for_connector(loaded.config.pipelines.front(), options);
  }
  OUTRIDER_TRY(check_polled_tables_apart(loaded.config));
  OUTRIDER_TRY(std::vector<InitTarget> targets, init_targets(loaded.config, flags));
  OUTRIDER_TRY(check_targets(targets, options, flags));
  for (const InitTarget& target : targets) {
    OUTRIDER_TRY(const std::vector<Error> impossible, check_table_list(target.pipeline));
    if (is_connector) continue;  // Its import has warned in the connector's own words.
    for (const Error& cause : impossible) warn_from_init(cause.message, cause.hint);
  }
  // First, so that a file which cannot be written leaves no slot behind.
  bool created = false;
  if (!flags.write_config.empty()) {
    OUTRIDER_TRY(created, write_starter(loaded, targets.front(), flags));
  }
  std::vector<Error> warnings;
  Result<> done = flags.migration ? print_migration(targets, options, flags, warnings)
                                  : prepare_all(targets, options, flags, created, warnings);
  for (const Error& each : warnings) warn_from_init(each.message, each.hint);
  // The next attempt may have other flags, and would not overwrite it.
  if (!done && created && std::remove(flags.write_config.c_str()) == 0) {
    done.error().message += "; no configuration was written";
  }
  return done;
}

}  // namespace outrider
