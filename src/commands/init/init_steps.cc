#include "commands/init/init_steps.h"

#include <fmt/format.h>

#include <cstdio>
#include <string_view>
#include <utility>

#include "postgres/client/sql_text.h"
#include "postgres/preflight/preflight_judge.h"
#include "postgres/preflight/server_abilities.h"
#include "postgres/schema/init_index.h"
#include "postgres/schema/setup_guard.h"

namespace outrider {
namespace {

/// Just below kStatementTimeout, so that the server's refusal is heard.
constexpr char kSlotPatience[] = "SET LOCAL lock_timeout = '55s'; ";
/// A pipeline with hundreds of tables has a step of the same part for each.
constexpr std::size_t kLinesOfPartMax = 10;

constexpr char kStepDone[] = "done";
constexpr char kStepInVain[] = "";
constexpr char kSkipped[] = "skipped: this role may not install it";

/// What a script of sql/ can change. Such a script replaces its functions at each run, so they
/// count by their text. Objects on an outbox count by the catalog rows that this transaction has
/// added.
constexpr char kHelperDigestSql[] = R"(SELECT pg_catalog.md5(pg_catalog.concat(
  ARRAY(
    SELECT (proname, pg_catalog.pg_get_function_arguments(oid), prosrc, proconfig, prosecdef,
      proacl, pg_catalog.obj_description(oid, 'pg_proc'))::text
    FROM pg_catalog.pg_proc
    WHERE pronamespace = pg_catalog.to_regnamespace('outrider')
    ORDER BY 1),
  ARRAY(
    SELECT (c.relname, c.relacl, ARRAY(
      SELECT description FROM pg_catalog.pg_description WHERE objoid = c.oid ORDER BY 1))::text
    FROM pg_catalog.pg_class c
    WHERE c.relnamespace = pg_catalog.to_regnamespace('outrider')
    ORDER BY 1),
  (SELECT nspacl FROM pg_catalog.pg_namespace WHERE nspname = 'outrider'),
  pg_catalog.pg_stat_get_xact_tuples_inserted('pg_catalog.pg_attrdef'::pg_catalog.regclass),
  ARRAY(
    SELECT pg_catalog.pg_stat_get_xact_tuples_inserted(id)
      - pg_catalog.pg_stat_get_xact_tuples_deleted(id)
    FROM pg_catalog.unnest('{pg_catalog.pg_attribute, pg_catalog.pg_constraint,
      pg_catalog.pg_proc, pg_catalog.pg_trigger}'::pg_catalog.regclass[]) id))) AS digest)";

/// Whether only running the statement shows if it changes anything.
bool always_runs(const InitStatement& statement) {
  return statement.present.empty() && !statement.alone &&
         (statement.part == InitPart::functions || statement.part == InitPart::table);
}

}  // namespace

Result<std::vector<InitStep>> plan_steps(SqlSession* session, const PipelineConfig& pipeline,
                                         const InitOptions& options) {
  OUTRIDER_TRY(std::vector<InitStatement> statements, init_statements(pipeline, options));
  std::vector<InitStep> steps;
  for (InitStatement& statement : statements) {
    QueryResult rows;
    if (session != nullptr && !statement.present.empty()) {
      OUTRIDER_TRY(rows, session->query(statement.present));
    }
    steps.push_back({std::move(statement), !rows.rows.empty()});
  }
  return steps;
}

std::vector<InitStatement> missing_statements(const std::vector<InitStep>& steps) {
  std::vector<InitStatement> missing;
  for (const InitStep& step : steps) {
    if (!step.is_there) missing.push_back(step.statement);
  }
  return missing;
}

void print_init_plan(const std::vector<InitStep>& steps, const std::string& database) {
  fmt::print("init would add to {}:\n", database.empty() ? "a database, unless they are there"
                                                         : "database \"" + database + "\"");
  std::map<InitPart, std::size_t> lines;
  std::size_t unlisted = 0;
  for (const auto& [statement, is_there] : steps) {
    if (is_there) continue;
    if (++lines[statement.part] > kLinesOfPartMax) {
      ++unlisted;
    } else {
      fmt::print("  {}{}\n", statement.purpose,
                 always_runs(statement) && !database.empty() ? " (unless it is up to date)" : "");
    }
  }
  if (unlisted > 0) fmt::print("  and {} more like these\n", unlisted);
}

void print_nothing_to_add(const std::string& database) {
  fmt::print("init adds nothing to database \"{}\".\n", database);
}

StepRunner::StepRunner(SqlSession& session, const ServerFacts& facts, const InitFlags& flags,
                       std::string notice)
    : session_(session),
      facts_(facts),
      flags_(flags),
      heading_(std::move(notice) + "init adds to database \"" + facts.database + "\":\n") {}

void StepRunner::open_line(const InitStatement& statement) {
  if (std::exchange(line_open_, true)) return;
  ++lines_[statement.part];
  fmt::print("{}  {} ... ", std::exchange(heading_, {}), statement.purpose);
  std::fflush(stdout);
}

Result<> StepRunner::run(const InitStep& step, std::size_t number) {
  const InitStatement& statement = step.statement;
  if (step.is_there) return {};
  const bool is_new = number > told_;
  const bool has_room = lines_[statement.part] < kLinesOfPartMax;
  // A step may wait for a lock, so it is named beforehand if it is sure to get a line.
  if (is_new && has_room && !always_runs(statement)) open_line(statement);
  const Result<const char*> attempted = attempt_and_compare(statement);
  if (!attempted && is_new) open_line(statement);
  OUTRIDER_TRY(const std::string_view outcome, attempted);
  if (!is_new) return {};
  told_ = number;
  if (!line_open_ && outcome == kStepInVain) return {};
  if (!line_open_ && outcome == kStepDone && !has_room) {
    ++unlisted_;
    return {};
  }
  open_line(statement);
  fmt::print("{}\n", outcome == kStepInVain ? kStepDone : outcome);
  std::fflush(stdout);
  line_open_ = false;
  return {};
}

void StepRunner::restart() {
  left_.clear();
  refusal_.reset();
  extra_refused_ = false;
}

void StepRunner::end_list() {
  if (std::exchange(line_open_, false)) fmt::print("failed\n");
  if (unlisted_ > 0) fmt::print("  {} more like these ... done\n", std::exchange(unlisted_, 0));
  std::fflush(stdout);
}

Result<> StepRunner::hand_over(const PipelineConfig& pipeline) {
  if (left_.empty()) return {};
  if (has_left_slot_) left_ += psql_text(finish_setup_statement(pipeline, facts_.rule));
  std::printf(
      "\n-- For an administrator, to run with psql in database %s:\n\\set ON_ERROR_STOP "
      "on\n%s\n-- End of the administrator's statements.\n",
      as_comment_text(quote_always(facts_.database)).c_str(), left_.c_str());
  std::fflush(stdout);
  if (!refusal_) return {};
  refusal_->hint = "role \"" + facts_.role +
                   "\" has done what it may: have an administrator run the statements above, "
                   "then run this command again; or give an administrator's connection as --dsn";
  return fail(*refusal_);
}

Result<const char*> StepRunner::attempt_and_compare(const InitStatement& statement) {
  if (!always_runs(statement)) return attempt(statement);
  OUTRIDER_TRY(const QueryResult before, session_.query(kHelperDigestSql));
  OUTRIDER_TRY(const char* const outcome, attempt(statement));
  if (std::string_view(outcome) != kStepDone) return outcome;
  OUTRIDER_TRY(const QueryResult after, session_.query(kHelperDigestSql));
  return before.rows == after.rows ? kStepInVain : kStepDone;
}

/// Returns the outcome to print. A statement that lacks a privilege is undone by itself.
Result<const char*> StepRunner::attempt(const InitStatement& statement) {
  const InitPart part = statement.part;
  // A slot must not be older than its publication.
  if (part == InitPart::slot && refusal_) {
    return facts_.may_replicate ? "postponed" : leave(statement);
  }
  // These would do nothing, and not fail, while their table is left to the administrator.
  const bool unchecked = part == InitPart::table && statement.present.empty();
  if (refusal_ && (unchecked || part == InitPart::ownership)) return leave(statement);
  if (statement.is_extra && extra_refused_) return leave(statement);
  if (!statement.alone) OUTRIDER_TRY(session_.query("SAVEPOINT step"));
  Result<QueryResult> done = execute(statement);
  const bool optional = part == InitPart::event_trigger;
  // Without the privilege these only warn.
  if (done && (optional || part == InitPart::grant || part == InitPart::app_grant)) {
    OUTRIDER_TRY(done, session_.query(statement.present));
    if (done->rows.empty()) return optional ? kSkipped : leave(statement);
  }
  // Without a row, somebody else has made the slot since the steps were planned.
  has_made_slot_ |= done && part == InitPart::slot && !done->rows.empty();
  if (done) return kStepDone;
  if (!is_for_administrator(done.error().code, part)) return fail(explain(done.error(), part));
  if (!statement.alone) OUTRIDER_TRY(session_.query("ROLLBACK TO step"));
  if (optional) return kSkipped;
  // This role cannot see whether an administrator has done it, so it must not fail each time.
  if (part == InitPart::registration && !refusal_) {
    return "kept as it is: this role may not change receipts, and outrider doctor shows them";
  }
  if (!statement.installed.empty() && flags_.only.empty()) {
    OUTRIDER_TRY(const QueryResult rows, session_.query(statement.installed));
    if (!rows.rows.empty()) return keep(statement);
  }
  extra_refused_ |= statement.is_extra && !refusal_;
  if (!refusal_ && !statement.is_extra) refusal_ = done.error();
  return leave(statement);
}

/// A helper that lacks later additions still does what it did, so that is no failure.
Result<const char*> StepRunner::keep(const InitStatement& statement) {
  if (!statement.additions.empty()) {
    OUTRIDER_TRY(const QueryResult rows, session_.query(statement.additions));
    if (rows.rows.empty()) return leave(statement);
  }
  return "kept as it is: this role may not replace it";
}

/// Whether a privilege is missing, or a role, table, schema or function that was left before.
bool StepRunner::is_for_administrator(const std::string& code, InitPart part) const {
  if (code == kInitLacksPrivilege) return part != InitPart::slot || !facts_.may_replicate;
  return refusal_ && ((code == "42704" && part != InitPart::app_grant) || code == "42P01" ||
                      code == "3F000" || code == "42883");
}

const char* StepRunner::leave(const InitStatement& statement) {
  left_ += psql_text(statement);
  has_left_slot_ |= statement.part == InitPart::slot;
  if (statement.part == InitPart::role) {
    left_ += "-- Then run: \\password " + as_comment_text(quote_identifier(flags_.role)) + "\n";
  }
  return "left for an administrator";
}

Result<QueryResult> StepRunner::execute(const InitStatement& statement) {
  // A new slot waits for the transactions that are open, but nobody waits for it.
  if (statement.part == InitPart::slot) return session_.query(kSlotPatience + statement.sql);
  if (statement.index_steps.empty()) return session_.query(statement.sql);
  OUTRIDER_TRY(build_index(session_, statement));
  return QueryResult();
}

Error StepRunner::explain(Error error, InitPart part) const {
  if (part == InitPart::slot &&
      is_plugin_unavailable(error.code, error.message, Plugin::wal2json)) {
    error.kind = ErrorKind::configuration;
    error.hint = "install and allow wal2json on the server, or set source.plugin: pgoutput";
  } else if (error.code == "42704" && (part == InitPart::grant || part == InitPart::ownership)) {
    error.hint = "create the relay's role first, name it with --role, or pass --role ''";
  } else if (error.code == "42704" && !flags_.app_role.empty()) {
    error.hint = "--app-role names the role that the application has: create it first";
  }
  return error;
}

}  // namespace outrider
