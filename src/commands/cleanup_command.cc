#include "commands/cleanup_command.h"

#include <chrono>
#include <cstdio>
#include <memory>
#include <optional>
#include <utility>

#include "commands/checkpoint_place.h"
#include "commands/forget_command.h"
#include "outrider/config/secrets.h"
#include "outrider/route/outbox_layout.h"
#include "pipeline/pipeline.h"
#include "postgres/cleanup/cleanup_sql.h"
#include "postgres/client/sql_text.h"
#include "postgres/preflight/server_facts.h"

namespace outrider {
namespace {

constexpr char kName[] = "outrider_cleanup";
/// For an idle relay to confirm what was written a moment ago.
constexpr std::chrono::seconds kPatience{15};

std::string duration_text(std::int64_t ms) {
  constexpr std::pair<std::int64_t, const char*> kUnits[] = {
      {86'400'000, " days"}, {3'600'000, " h"}, {60'000, " min"}, {1'000, " s"}};
  for (const auto& [unit, name] : kUnits) {
    if (ms % unit == 0) {
      return std::to_string(ms / unit) + name;
    }
  }
  return std::to_string(ms) + " ms";
}

/// CatalogWatch::seen(), as the relay last stored it.
Result<std::string> stored_catalog(const PipelineConfig& config, SqlSession& session) {
  OUTRIDER_TRY(const auto place, CheckpointPlace::of(config));
  OUTRIDER_TRY(const QueryResult rows, session.query(server_statement(kName)));
  ServerFacts facts;
  take_server(rows, facts);
  SlotIdentity identity;
  identity.system_id = system_identifier_of(session);
  identity.database = facts.database;
  identity.slot = config.source.slot;
  OUTRIDER_TRY(const auto found, place->read(identity));
  return found ? found->catalog : std::string();
}

class DryRun {
 public:
  DryRun(const PipelineConfig& config, CleanupSql sql) : config_(config), sql_(std::move(sql)) {}

  Result<> run() {
    OUTRIDER_TRY(const std::string conninfo, resolve_conninfo(config_.source.dsn));
    OUTRIDER_TRY(session_, SqlSession::open(conninfo, {.application_name = kName}));
    OUTRIDER_TRY(const QueryResult rows, session_->query(sql_.facts()));
    OUTRIDER_TRY(facts_, sql_.take_facts(rows));
    if (!polls(config_)) {
      OUTRIDER_TRY(take_mark());
    }
    std::printf("Published rows older than %s, in pipeline \"%s\":\n",
                duration_text(config_.cleanup.retention_ms).c_str(), config_.name.c_str());
    for (std::size_t table = 0; table < facts_.tables.size(); ++table) {
      OUTRIDER_TRY(tell(table));
    }
    std::printf("Nothing was changed.\n");
    return {};
  }

 private:
  Result<> take_mark() {
    OUTRIDER_TRY(const std::string stored, stored_catalog(config_, *session_));
    OUTRIDER_TRY(const std::string doubt, doubt_since(stored));
    mark_.rows_after = sql_.rows_after(coverage_of(stored).rows_after);
    if (!doubt.empty()) {
      std::printf("The rows that are there now are kept: %s.\n", doubt.c_str());
      mark_.rows_after = "infinity";
    } else if (mark_.rows_after.empty()) {
      std::printf(
          "No relay has cleaned up yet. Rows that are there when the first one begins are kept: "
          "nobody knows whether they were published.\n");
      mark_.rows_after = "infinity";
    }
    OUTRIDER_TRY(QueryResult rows, session_->query(CleanupSql::horizon()));
    mark_.xid = rows.text(0, "xid");
    OUTRIDER_TRY(rows, session_->query(CleanupSql::wal_end()));
    return !doubt.empty() ? Result<>() : wait_for(rows.text(0, "lsn"));
  }

  /// Why a relay that started now would hold the clean-up back; empty if it would not.
  Result<std::string> doubt_since(const std::string& stored) {
    ServerFacts server;
    OUTRIDER_TRY(QueryResult rows, session_->query(server_statement(kName)));
    take_server(rows, server);
    OUTRIDER_TRY(rows, session_->query(slot_statement(server.version_num, config_.source.slot)));
    take_slot(rows, server);
    if (!server.slot || stored.empty()) {
      return std::string();
    }
    CatalogWatch watch(config_.source, config_.outbox);
    watch.begin({server.slot->plugin == "wal2json" ? Plugin::wal2json : Plugin::pgoutput,
                 server.version_num, server.slot->confirmed_flush_lsn});
    watch.remember(stored, false, {});
    CatalogReport report;
    do {
      OUTRIDER_TRY(rows, session_->query(watch.statement()));
      report = watch.take(rows);
    } while (report.kind == CatalogReport::Kind::repeat);
    if (report.kind >= CatalogReport::Kind::doubt) {
      return report.what;
    }
    const bool same = watch.coverage().since == coverage_of(stored).since;
    return std::string(same ? "" : "the outbox tables have changed");
  }

  Result<> wait_for(const std::string& lsn) {
    for (int tenths = 0; tenths < 10 * kPatience.count(); ++tenths) {
      OUTRIDER_TRY(const QueryResult rows,
                   session_->query("SELECT confirmed_flush_lsn >= " + quote_literal(lsn) +
                                   "::pg_catalog.pg_lsn AS reached, pg_catalog.pg_sleep(0.1) FROM "
                                   "pg_catalog.pg_replication_slots WHERE slot_name = " +
                                   quote_literal(config_.source.slot)));
      if (rows.rows.empty()) {
        return fail(ErrorKind::configuration,
                    "slot \"" + config_.source.slot + "\" does not exist: nothing is published",
                    "start the relay first");
      }
      if (rows.text(0, "reached") == "t") {
        return {};
      }
    }
    return fail(ErrorKind::transient,
                "slot \"" + config_.source.slot + "\" is not confirmed up to " + lsn +
                    ", where the log ended when this command began: which rows are published "
                    "cannot be told",
                "see that a relay runs and has caught up, then run the command again");
  }

  Result<> tell(std::size_t table) {
    const std::string name = quote_table_name(facts_.tables[table].name);
    const bool whole_days = config_.cleanup.method != CleanupMethod::rows;
    const bool drops = config_.cleanup.method == CleanupMethod::drop_partitions;
    std::int64_t old = 0;
    std::int64_t removable = 0;
    for (const CleanupLeaf& leaf : facts_.leaves) {
      if (leaf.table != table || (whole_days && leaf.is_day && !leaf.is_over)) {
        continue;
      }
      OUTRIDER_TRY(const QueryResult rows, session_->query(sql_.count(facts_, leaf, mark_)));
      const std::int64_t here = rows.number(0, "old").value_or(0);
      const std::int64_t gone = rows.number(0, "removable").value_or(0);
      if (!whole_days || !leaf.is_day) {
        old += here;
        removable += gone;
      } else if (gone == here) {
        std::printf("  %s: would be %s, with %lld rows\n", leaf.name.c_str(),
                    drops ? "dropped" : "detached", static_cast<long long>(here));
      } else {
        std::printf("  %s: stays, since %lld of its %lld rows may not be published\n",
                    leaf.name.c_str(), static_cast<long long>(here - gone),
                    static_cast<long long>(here));
      }
    }
    std::printf("  %s: %lld rows would be deleted", name.c_str(),
                static_cast<long long>(removable));
    if (old > removable) {
      std::printf(", %lld as old stay, since they may not be published",
                  static_cast<long long>(old - removable));
    }
    std::printf("\n");
    return whole_days ? tell_days(table) : Result<>();
  }

  Result<> tell_days(std::size_t table) {
    OUTRIDER_TRY(const QueryResult rows, session_->query(sql_.missing_days(facts_, table)));
    for (std::size_t row = 0; row < rows.rows.size(); ++row) {
      std::printf("  %s: a partition would be made for %s\n",
                  quote_table_name(facts_.tables[table].name).c_str(),
                  rows.text(row, "day").c_str());
    }
    return {};
  }

  const PipelineConfig& config_;
  const CleanupSql sql_;
  std::unique_ptr<SqlSession> session_;
  CleanupFacts facts_;
  CleanupMark mark_;
};

}  // namespace

Result<Coverage> noted_coverage(const PipelineConfig& config, SqlSession& session) {
  OUTRIDER_TRY(const std::string stored, stored_catalog(config, session));
  return coverage_of(stored);
}

Result<> cleanup_command(const LoadRequest& request, const CleanupFlags& flags) {
  OUTRIDER_TRY(const LoadedConfig loaded, load_config(request));
  OUTRIDER_TRY(const PipelineConfig* pipeline, pipeline_named(loaded.config, flags.pipeline));
  if (pipeline->cleanup.retention_ms == 0) {
    return fail(ErrorKind::configuration, "cleanup.retention_ms is 0: no row is ever removed",
                "set it, in the file or with --set pipelines.0.cleanup.retention_ms=604800000 for "
                "a week");
  }
  OUTRIDER_TRY(CleanupSql sql, CleanupSql::create(*pipeline));
  return DryRun(*pipeline, std::move(sql)).run();
}

}  // namespace outrider
