#include "commands/init/init_failover.h"

#include <vector>

#include "postgres/client/sql_text.h"
#include "postgres/preflight/preflight_judge.h"
#include "postgres/receipts/lost_slot.h"
#include "postgres/receipts/position_sql.h"
#include "postgres/receipts/receipt_registry.h"

namespace outrider {

Result<bool> defaults_to_failover(SqlSession& session, const PipelineConfig& pipeline,
                                  const ServerFacts& facts) {
  const SourceConfig& source = pipeline.source;
  if (facts.slot || source.mode != SourceMode::wal || source.names_failover_slot ||
      pipeline.route.router != RouterKind::native || !check_new_failover_slot(facts)) {
    return false;
  }
  // A pipeline that has lost its slot is not new, and keeps its kind.
  OUTRIDER_TRY(QueryResult rows, session.query("SELECT 1 WHERE " + receipts_installed_sql(true)));
  if (!rows.rows.empty()) {
    OUTRIDER_TRY(rows, session.query(load_position_sql(source.slot, false)));
  }
  if (!rows.rows.empty() && rows.value(0, "slot_kind")) {
    return LostSlot{"", rows.text(0, "slot_kind")}.is_failover();
  }
  return facts.platform != Platform::patroni;
}

std::string failover_advice(const char* prefix, SqlSession& session, const PipelineConfig& pipeline,
                            const InitOptions& options, const ServerFacts& facts) {
  const SourceConfig& source = pipeline.source;
  if (facts.slot || !source.failover_slot || source.mode != SourceMode::wal || options.helpers_only)
    return {};
  const Result<QueryResult> rows =
      session.query("SELECT pg_catalog.current_setting('synchronized_standby_slots') AS awaited");
  std::vector<std::string> lines = {
      options.create_slot && source.snapshot == SnapshotMode::never
          ? "The slot is a failover slot (init --no-failover makes an ordinary one)."
          : "The relay makes the slot. For a failover slot it needs source.failover_slot: true.",
      "It survives the promotion of a standby that has these settings:",
      "  sync_replication_slots = on", "  hot_standby_feedback = on",
      "  a physical slot in primary_slot_name, and a dbname in primary_conninfo"};
  if (const std::string awaited = rows ? rows->text(0, "awaited") : ""; awaited.empty()) {
    lines.insert(
        lines.end(),
        {"List those physical slots in synchronized_standby_slots on the primary, so that",
         "no event is sent that a standby lacks. The relay then waits while one is down."});
  } else {
    lines.insert(
        lines.end(),
        {"NOTE: the relay waits for the standbys in synchronized_standby_slots (" + awaited + "),",
         "and sends no event while one of them is down."});
  }
  std::string text = "\n";
  for (const std::string& line : lines) text += prefix + as_comment_text(line) + "\n";
  return text;
}

}  // namespace outrider
