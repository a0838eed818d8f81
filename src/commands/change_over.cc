#include "commands/change_over.h"

#include <cstdint>
#include <cstdio>
#include <memory>
#include <utility>

#include "commands/checkpoint_place.h"
#include "commands/cleanup_command.h"
#include "commands/forget_command.h"
#include "daemon/application.h"
#include "outrider/config/secrets.h"
#include "outrider/debezium/outbox_columns.h"
#include "outrider/route/outbox_layout.h"
#include "pipeline/pipeline.h"
#include "postgres/cleanup/cleanup_sql.h"
#include "postgres/client/sql_session.h"
#include "postgres/client/sql_text.h"
#include "postgres/dead_letters/dead_letter_facts.h"
#include "postgres/polling/polling_sql.h"
#include "postgres/preflight/preflight.h"
#include "postgres/preflight/server_facts.h"

namespace outrider {
namespace {

constexpr char kName[] = "outrider_change_over";
/// Rows that are marked in one transaction.
constexpr int kMarkedAtOnce = 5'000;
/// For batches that are under way; a relay gives up one that takes longer.
constexpr char kPatience[] = "55s";

void tell(const std::string& text) {
  std::printf("%s\n", text.c_str());
  std::fflush(stdout);
}

class ChangeOver {
 public:
  ChangeOver(const Config& config, const PipelineConfig& pipeline) : config_(config) {
    config_.pipelines = {pipeline};
    config_.http.listen.clear();  // A relay of the same file may run.
    config_.control.socket.clear();
    source().mode = SourceMode::wal;
    source().snapshot = SnapshotMode::never;
  }

  Result<int> to_wal() {
    OUTRIDER_TRY(open());
    OUTRIDER_TRY(check_dead_letter_table());
    OUTRIDER_TRY(check_checkpoints());
    OUTRIDER_TRY(const bool was_there, slot_exists());
    OUTRIDER_TRY(session_->query(std::string("BEGIN; SET LOCAL lock_timeout = '") + kPatience +
                                 "'; " + pause_polling_sql(table_)));
    tell("polling is paused; slot \"" + source().slot + "\" " +
         (was_there ? "is there: what an interrupted change-over has left is published"
                    : "is made, and what is not processed yet is published"));
    source().create_slot = true;
    source().create_publication = true;
    source().snapshot = SnapshotMode::only;
    source().snapshot_after_polling = true;
    OUTRIDER_TRY(const int code, run({}));
    if (code == kExitOk) {
      tell("done: relays that poll wait now; start relays with source.mode: wal");
    }
    if (code != kExitOk && slot_exists().value_or(true)) {
      tell("NOTHING IS PUBLISHED while the slot exists and nobody reads it: run the command again");
    }
    if (code == kExitOk && was_there) {
      tell(
          "if the slot was made without this command, rows from before it were left out: send them "
          "with outrider republish --where \"processed_at IS NULL\"");
    }
    return code;
  }

  Result<int> to_polling(bool gap_is_filled) {
    OUTRIDER_TRY(open());
    OUTRIDER_TRY(const bool there, slot_exists());
    if (!there) {
      tell("slot \"" + source().slot + "\" is gone already: nothing reads the log");
      return kExitOk;
    }
    OUTRIDER_TRY(check_slot());
    OUTRIDER_TRY(const Lsn point, remember_rows(gap_is_filled));
    tell("publishing from the log what was committed before " + point.to_string());
    RunUntil until;
    until.bound.lsn = point;
    OUTRIDER_TRY(const int code, run(until));
    if (code != kExitOk) {
      return code;
    }
    OUTRIDER_TRY(mark_rows());
    OUTRIDER_TRY(session_->query("SELECT pg_catalog.pg_drop_replication_slot(" +
                                 quote_literal(source().slot) + ")"));
    return code;
  }

 private:
  SourceConfig& source() { return config_.pipelines.front().source; }

  Result<> open() {
    OUTRIDER_TRY(conninfo_, resolve_conninfo(source().dsn));
    OUTRIDER_TRY(session_, SqlSession::open(conninfo_, {.application_name = kName}));
    const PipelineConfig known = with_native_columns(config_.pipelines.front());
    OUTRIDER_TRY(table_, parse_table_name(known.outbox.tables.at(0)));
    OUTRIDER_TRY(const QueryResult columns, session_->query(paged_tables_sql({table_})));
    OUTRIDER_TRY(const PolledTable polled,
                 take_polled_table(columns, table_, known.source, known.outbox, known.route));
    id_ = quote_always(polled.table.columns[polled.id].name);
    return {};
  }

  /// A relay looks for it only when it holds the slot, and with the slot polling has ended.
  Result<> check_dead_letter_table() {
    const PipelineConfig& pipeline = config_.pipelines.front();
    if (!needs_dead_letter_table(pipeline)) {
      return {};
    }
    const bool own_dsn = !pipeline.dead_letters.dsn.empty();
    OUTRIDER_TRY(const std::string conninfo,
                 resolve_conninfo(own_dsn ? pipeline.dead_letters.dsn : pipeline.source.dsn));
    OUTRIDER_TRY(const auto session, SqlSession::open(conninfo, {.application_name = kName}));
    OUTRIDER_TRY(const QueryResult facts, session->query(dead_letter_facts_sql()));
    Result<> judged = judge_dead_letter_facts(facts, own_dsn);
    if (!judged) {
      judged.error().hint += "; init needs a file with source.mode: wal; polling goes on meanwhile";
    }
    return judged;
  }

  /// For the same reason.
  Result<> check_checkpoints() {
    Result<> judged = check_checkpoint_table_of(config_.pipelines.front());
    if (!judged) {
      judged.error().hint += "; polling goes on meanwhile";
    }
    return judged;
  }

  Result<bool> slot_exists() {
    OUTRIDER_TRY(const QueryResult rows,
                 session_->query("SELECT FROM pg_catalog.pg_replication_slots WHERE slot_name = " +
                                 quote_literal(source().slot)));
    return !rows.rows.empty();
  }

  Result<> check_slot() {
    OUTRIDER_TRY(const QueryResult rows,
                 session_->query("SELECT active FROM pg_catalog.pg_replication_slots WHERE "
                                 "slot_name = " +
                                 quote_literal(source().slot)));
    if (!rows.rows.empty() && rows.text(0, "active") == "t") {
      return fail(ErrorKind::configuration, "slot \"" + source().slot + "\" is in use",
                  "stop every relay with source.mode: wal, then run the command again", "55006");
    }
    return {};
  }

  /// The rows that were committed before the point that is returned.
  Result<Lsn> remember_rows(bool gap_is_filled) {
    OUTRIDER_TRY(const auto sender,
                 SqlSession::open(conninfo_, {.application_name = kName, .replication = true}));
    OUTRIDER_TRY(QueryResult rows, session_->query(server_statement(kName)));
    ServerFacts facts;
    take_server(rows, facts);
    StartPlan plan;
    plan.plugin = Plugin::pgoutput;
    plan.server_version_num = facts.version_num;
    OUTRIDER_TRY(rows, sender->query(create_slot_sql(kName, plan, true, true)));
    const std::optional<Lsn> point = Lsn::parse(rows.text(0, "consistent_point"));
    if (!point) {
      return fail(ErrorKind::fatal, "the server named no consistent point",
                  "this is a fault of the server or of this program; report it");
    }
    // Where the slot is known not to have brought older rows they are polled, some perhaps again.
    OUTRIDER_TRY(const Coverage coverage, noted_coverage(config_.pipelines.front(), *session_));
    const bool gap = coverage.gap && coverage.since.is_valid() && !gap_is_filled;
    const NotedTime latest = gap ? take_noted_time(coverage.rows_after) : NotedTime{};
    if (gap && latest.time.empty()) {
      return fail(ErrorKind::configuration,
                  "slot \"" + source().slot + "\" may have missed rows before " +
                      coverage.since.to_string() + ", and they would be marked as processed",
                  "send them with outrider republish, if nobody has, then run the command again "
                  "with --gap-is-filled");
    }
    const std::string covered = latest.time.empty() ? std::string()
                                                    : " AND " + quote_always(latest.column) +
                                                          " > " + quote_literal(latest.time);
    OUTRIDER_TRY(session_->query(
        "BEGIN ISOLATION LEVEL REPEATABLE READ; SET TRANSACTION SNAPSHOT " +
        quote_literal(rows.text(0, "snapshot_name")) +
        "; CREATE TEMPORARY TABLE outrider_published AS SELECT " + id_ + " AS id FROM " +
        quote_table_name(table_) + " WHERE processed_at IS NULL" + covered + "; COMMIT"));
    return *point;
  }

  Result<> mark_rows() {
    std::int64_t marked = 0;
    while (true) {
      OUTRIDER_TRY(
          const QueryResult rows,
          session_->query(
              "WITH past AS (DELETE FROM pg_temp.outrider_published WHERE ctid = ANY (ARRAY(SELECT "
              "ctid FROM pg_temp.outrider_published LIMIT " +
              std::to_string(kMarkedAtOnce) + ")) RETURNING id), done AS (UPDATE " +
              quote_table_name(table_) +
              " o SET processed_at = pg_catalog.now() FROM past WHERE o." + id_ +
              " = past.id AND o.processed_at IS NULL) SELECT pg_catalog.count(*) AS count FROM "
              "past"));
      const std::int64_t count = rows.number(0, "count").value_or(0);
      if (count == 0) {
        break;
      }
      marked += count;
    }
    tell(std::to_string(marked) + " rows that came from the log are marked as processed");
    return {};
  }

  /// A relay within this process. It is not torn down: that could wait for a broker that is gone.
  Result<int> run(const RunUntil& until) {
    log_ = std::make_unique<Log>(config_.log);
    RunRequest request;
    request.until = until;
    OUTRIDER_TRY(auto created, Application::create(config_, request, *log_, clock_));
    Application* app = created.release();
    const int code = app->run();
    if (app->interrupted()) {
      tell("interrupted: run the command again");
      return kExitUnconfirmed;
    }
    return code;
  }

  Config config_;
  SystemClock clock_;
  std::unique_ptr<Log> log_;
  std::string conninfo_;
  std::unique_ptr<SqlSession> session_;
  QualifiedName table_;
  std::string id_;
};

}  // namespace

Result<int> change_over_command(const LoadRequest& request, const ChangeOverFlags& flags) {
  OUTRIDER_TRY(const LoadedConfig loaded, load_config(request));
  OUTRIDER_TRY(const PipelineConfig* pipeline, pipeline_named(loaded.config, flags.pipeline));
  ChangeOver change(loaded.config, *pipeline);
  if (flags.to == "wal") {
    return change.to_wal();
  }
  OUTRIDER_TRY(const int code, change.to_polling(flags.gap_is_filled));
  if (code == kExitOk) {
    OUTRIDER_TRY(forget_command(request, {flags.pipeline, {}}));
    tell("done: relays with source.mode: polling go on by themselves");
  }
  return code;
}

}  // namespace outrider
