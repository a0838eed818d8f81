#include "commands/shared/start/start_check.h"

#include <memory>
#include <utility>

#include "commands/shared/database/admin_session.h"
#include "commands/shared/database/checkpoint_place.h"
#include "commands/shared/start/match_faults.h"
#include "commands/shared/start/polling_check.h"
#include "formats/debezium/outbox_columns.h"
#include "postgres/catalog/idle_patterns.h"
#include "postgres/dead_letters/dead_letter_facts.h"
#include "postgres/preflight/outbox_access.h"
#include "postgres/preflight/preflight_judge.h"
#include "postgres/receipts/receipt_registry.h"
#include "postgres/schema/receipt_state.h"
#include "postgres/snapshot/table_pages.h"
#include "service/pipeline/pipeline.h"

namespace outrider {
namespace {

constexpr char kName[] = "outrider_check";

/// Fails if the slot has a backlog but the publication is missing. The relay would create it and
/// then stop, because pgoutput fails on a change to any table that predates the publication.
Result<> check_publication_in_time(const ServerFacts& facts, const SourceConfig& source) {
  if (facts.publication || !facts.slot || facts.slot->plugin != "pgoutput" ||
      facts.slot->confirmed_flush_lsn >= facts.slot->server_wal_end) {
    return {};
  }
  return fail(ErrorKind::configuration,
              "publication \"" + source.publication + "\" does not exist, and what slot \"" +
                  source.slot + "\" has not sent yet cannot be read with one that is made now",
              "keep the slot, name the connector's own publication in publication.name, and run "
              "outrider take-over with the same file (docs/guides/migrating.md)");
}

Result<std::vector<std::string>> check_polling_start(SqlSession& session,
                                                     const PipelineConfig& pipeline) {
  OUTRIDER_TRY(const PollingFindings found, find_polling_faults(session, pipeline));
  if (found.fault) return fail(*found.fault);
  return std::vector<std::string>();
}

Result<> check_required_receipts(SqlSession& session, const PipelineConfig& config) {
  if (config.delivery.receipts != Receipts::on) return {};
  OUTRIDER_TRY(check_receipts_option(config));
  OUTRIDER_TRY(const QueryResult rows,
               session.query("SELECT pg_catalog.pg_is_in_recovery() AS standby, " +
                             writes_receipts_sql("current_user") + " AS writable"));
  const bool on_standby = rows.is_true(0, "standby");
  if (on_standby || !rows.is_true(0, "writable")) return fail(receipts_unavailable(on_standby));
  return {};
}

}  // namespace

Result<> check_own_tables(SqlSession& session, const PipelineConfig& config) {
  OUTRIDER_TRY(check_dead_letter_table(config));
  OUTRIDER_TRY(check_checkpoint_table_of(config));
  return check_required_receipts(session, config);
}

Result<> check_cleanup_suits_tables(SqlSession& session, const PipelineConfig& config) {
  if (config.cleanup.retention_ms == 0) return {};
  OUTRIDER_TRY(const TableRule rule, TableRule::create(config.outbox));
  OUTRIDER_TRY(const QueryResult rows, session.query(outbox_access_sql(rule, config.cleanup)));
  return check_cleanup_fits(config, take_outbox_access(rows));
}

Result<std::vector<std::string>> check_start(const PipelineConfig& config) {
  const PipelineConfig pipeline = with_native_columns(config);
  auto opened = open_dsn(pipeline.source.dsn, {.application_name = kName});
  if (!opened) {
    opened.error().message.insert(0, "the outbox tables were not checked: ");
    return fail(std::move(opened).error());
  }
  const std::unique_ptr<SqlSession>& session = *opened;
  OUTRIDER_TRY(check_cleanup_suits_tables(*session, pipeline));
  if (polls(pipeline)) return check_polling_start(*session, pipeline);
  ServerFacts facts;
  OUTRIDER_TRY(read_catalogue(*session, pipeline, facts));
  const Case known{facts, pipeline.source, pipeline.outbox, pipeline.route};
  // Check the tables first: the later checks return early on transient errors.
  OUTRIDER_TRY(check_tables(known));
  OUTRIDER_TRY(check_own_tables(*session, pipeline));
  OUTRIDER_TRY(const StartPlan plan, judge_case(known, std::nullopt));
  OUTRIDER_TRY(check_publication_in_time(facts, pipeline.source));
  const std::vector<QualifiedName>& wanted = facts.rule.names();
  if (!facts.slot && pipeline.source.snapshot != SnapshotMode::never && !wanted.empty()) {
    OUTRIDER_TRY(const QueryResult rows, session->query(paged_tables_sql(wanted)));
    OUTRIDER_TRY(take_paged_tables(rows, wanted));
  }
  OUTRIDER_TRY(open_dsn(pipeline.source.dsn, {.application_name = kName, .replication = true}));
  std::vector<std::string> lines = match_fault_lines(match_faults(pipeline, facts, plan.plugin));
  for (const Error& idle : idle_patterns(pipeline, facts)) {
    if (idle.code == kNoTablesCode) lines.push_back(idle.message + "; " + idle.hint);
  }
  for (const std::string& warning : plan.warnings) {
    if (warning == kReplicatedRowsSent) lines.push_back(warning);
  }
  return lines;
}

Result<> check_dead_letter_table(const PipelineConfig& config) {
  if (!needs_dead_letter_table(config)) return {};
  const bool own_dsn = !config.dead_letters.dsn.empty();
  OUTRIDER_TRY(const auto session,
               open_dsn(own_dsn ? config.dead_letters.dsn : config.source.dsn,
                        {.application_name = kName,
                         .dsn_name = own_dsn ? "dead_letters.dsn" : "source.dsn"}));
  OUTRIDER_TRY(const QueryResult facts, session->query(dead_letter_facts_sql()));
  OUTRIDER_TRY(judge_dead_letter_facts(facts, own_dsn, /*read_only_passes=*/true));
  OUTRIDER_TRY(const QueryResult version, session->query(dead_letter_version_sql()));
  return judge_dead_letter_version(version, facts, own_dsn);
}

}  // namespace outrider
