#include "commands/adopt/adopted_receipts.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <functional>

#include "commands/shared/database/admin_session.h"
#include "commands/shared/losses/row_selection.h"
#include "core/route/event_filter.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/receipts/position_sql.h"
#include "postgres/receipts/table_census.h"
#include "postgres/recovery/recovery_sql.h"
#include "postgres/schema/receipt_state.h"
#include "service/pipeline/pipeline.h"

namespace outrider {
namespace {

Result<std::int64_t> count_rows(SqlSession& session, const QualifiedName& table,
                                const std::string& condition) {
  OUTRIDER_TRY(
      const QueryResult rows,
      scan_outbox(session, fmt::format("{}SELECT pg_catalog.count(*) FROM {} o WHERE {}",
                                       kJoinSettings, quote_table_name(table), condition)));
  return rows.number(0, "count").value_or(0);
}

/// Reads the pipeline's row into `found`, and returns the defect that it shows.
Result<std::string> read_position(SqlSession& session, const PipelineConfig& pipeline,
                                  const std::optional<StoredPosition>& checkpoint,
                                  AdoptedReceipts& found) {
  OUTRIDER_TRY(const QueryResult rows,
               session.query(load_position_sql(pipeline.source.slot, false)));
  if (!rows.rows.empty()) found.system_id = rows.text(0, "system_id");
  OUTRIDER_TRY(
      const std::optional<StoredReceipts> stored,
      take_stored_receipts(rows, {found.system_id, "", ""}, selection_digest(pipeline.outbox)));
  if (!stored || found.system_id.empty() || !rows.is_true(0, "has_marker")) {
    return "they did not come along";
  }
  found.position = stored->position;
  if (stored->is_interrupted) return "they were to begin anew";
  if (stored->selection_differs) return "outbox.tables or the filter has changed since";
  const bool passed_without =
      checkpoint && std::min(checkpoint->receipts_from, checkpoint->flushed) > stored->position;
  return passed_without ? "a relay that writes none has run since" : "";
}

std::string defect_of_tables(const ReceiptState& state, const std::vector<CandidateTable>& tables) {
  for (const CandidateTable& table : tables) {
    const auto known =
        std::ranges::find(state.tables, quote_table_name(table.name), &RegisteredTable::outbox);
    if (known == state.tables.end()) continue;
    if (std::string defect = receipts_defect(*known); !defect.empty()) return defect;
    if (table.definition && known->definition &&
        (table.definition->encode() != known->definition->encode() ||
         has_converted_key(table, *known))) {
      return "the key or the time column of " + known->outbox + " has changed";
    }
  }
  return {};
}

/// The second up to which rows may have been delivered, if the checkpoint knows more than the
/// receipts. Its own `delivered_until` is a lower bound, which can lag by many events.
std::optional<Second> delivered_beyond(const AdoptedReceipts& found, const PipelineConfig& pipeline,
                                       const std::optional<StoredPosition>& checkpoint) {
  if (!checkpoint) return std::nullopt;
  // A relay that did not stop cleanly may have delivered anything within the checkpoint's margin.
  // If the checkpoint came along with the receipts, its margin tells nothing about them.
  const bool has_margin = checkpoint->point.lsn > std::max(checkpoint->flushed, found.position);
  if (has_margin && !slot_policy(pipeline).checkpoints_fail_over) return kEndOfTime;
  if (checkpoint->flushed <= found.position) return std::nullopt;
  const WallTime until = checkpoint->written_at.value_or(WallTime());
  if (until == WallTime()) return kEndOfTime;
  return std::chrono::floor<std::chrono::seconds>(until).time_since_epoch().count() + 1;
}

Result<> examine_table(SqlSession& session, const QualifiedName& name,
                       const TableReceipts& receipts, const std::string& point,
                       std::optional<Second> delivered_until, AdoptedReceipts& found) {
  // A table that is newer than the relay's last look has no row in the registry yet.
  OUTRIDER_TRY(QueryResult rows,
               session.query(fmt::format(
                   R"(SELECT {floor} AS floor
FROM (
  (SELECT {slot} AS slot, {outbox} AS outbox) own
  LEFT JOIN outrider.receipt_tables USING (slot, outbox)) t)",
                   fmt::arg("floor", floor_sql()), fmt::arg("slot", quote_literal(receipts.slot)),
                   fmt::arg("outbox", quote_literal(receipts.outbox)))));
  const Second floor = rows.number(0, "floor").value_or(kEndOfTime);
  TableCensus census(receipts, point, false);
  OUTRIDER_TRY(rows, scan_outbox(session, census.statement()));
  census.take(rows);
  if (census.newly_gone_from() || census.has_habitual_deletes())
    found.purged_table = receipts.outbox;
  OUTRIDER_TRY(const std::int64_t unsent,
               count_rows(session, name, recoverable_sql(receipts, floor)));
  found.unsent_rows += unsent;
  if (unsent == 0) return {};
  ReceiptDefinition unaliased = receipts.definition;
  unaliased.row = quote_always(name.table);
  found.unsent_sql[receipts.outbox] =
      unaliased.between_sql(floor, kEndOfTime) + " AND " + lacks_receipt_sql(receipts);
  if (!delivered_until) return {};
  if (receipts.definition.lacks_zone()) *delivered_until += kZoneAheadMax;
  OUTRIDER_TRY(const std::int64_t delivered,
               count_rows(session, name,
                          recoverable_sql(receipts, floor) + " AND " +
                              receipts.definition.between_sql(kUndated, *delivered_until)));
  found.delivered_rows += delivered;
  return {};
}

}  // namespace

Result<AdoptedReceipts> read_adopted_receipts(SqlSession& session, const PipelineConfig& pipeline,
                                              const std::vector<CandidateTable>& tables,
                                              const std::optional<StoredPosition>& checkpoint,
                                              std::optional<Second> since) {
  AdoptedReceipts found;
  const std::string& slot = pipeline.source.slot;
  OUTRIDER_TRY(const ReceiptState state,
               read_receipt_state(std::bind_front(&SqlSession::query, &session), slot));
  found.is_installed = state.is_writable && wants_receipts(pipeline);
  found.defect = wants_receipts(pipeline) ? "their tables are missing, or closed to this role"
                                          : "the pipeline keeps none";
  if (!found.is_installed) return found;
  OUTRIDER_TRY(found.defect, read_position(session, pipeline, checkpoint, found));
  if (found.defect.empty()) found.defect = defect_of_tables(state, tables);
  for (const CandidateTable& table : tables) {
    if (!table.definition || !found.defect.empty()) continue;
    const TableReceipts all{slot, quote_table_name(table.name), *table.definition};
    const auto known = std::ranges::find(state.tables, all.outbox, &RegisteredTable::outbox);
    OUTRIDER_TRY(examine_table(session, table.name, state.receipts_of(table.name).value_or(all),
                               known != state.tables.end() ? known->point : "",
                               delivered_beyond(found, pipeline, checkpoint), found));
  }
  if (since && found.are_far_behind()) found.defect = "they are far behind the checkpoint";
  if (!since || found.defect.empty()) return found;
  found.unsent_rows = found.delivered_rows = 0;
  for (const CandidateTable& table : tables) {
    if (!table.definition) continue;
    const ReceiptDefinition& rows = *table.definition;
    OUTRIDER_TRY(const std::int64_t count,
                 count_rows(session, table.name,
                            rows.between_sql(*since, kEndOfTime) + " AND " + rows.selected_sql()));
    found.unsent_rows += count;
  }
  return found;
}

std::string receipts_since_sql(const PipelineConfig& pipeline,
                               const std::vector<CandidateTable>& tables, Second since) {
  const std::string& slot = pipeline.source.slot;
  return fmt::format(
      R"({unregister};
{register};
DELETE FROM outrider.receipts
WHERE slot = {slot} AND kind = 'e' AND second >= {since};
UPDATE outrider.receipt_tables
SET first_second = least(first_second, {since}), floor_second = {since}
WHERE slot = {slot} AND first_second IS NOT NULL;
)",
      fmt::arg("slot", quote_literal(slot)), fmt::arg("since", since),
      fmt::arg("unregister", unregister_pipeline_sql(slot)),
      fmt::arg("register", register_pipeline_sql(pipeline, tables)));
}

// After a dump and restore the stored OIDs name other tables, and would look like renames.
std::string adopt_receipts_sql(const SlotIdentity& here) {
  return fmt::format(
      R"(UPDATE outrider.receipt_tables t
SET earlier_until = NULL,
  floor_second = {floor},
  table_oid = CASE WHEN absent_since IS NULL THEN pg_catalog.to_regclass(outbox) END
WHERE slot = {slot};
UPDATE outrider.receipt_pipelines
SET position = CASE
    WHEN system_id = {system} AND position <= pg_catalog.pg_current_wal_lsn() THEN position
    ELSE '0/1'
  END,
  system_id = {system},
  timeline = NULL,
  writers = '{{}}'
WHERE slot = {slot})",
      fmt::arg("slot", quote_literal(here.slot)), fmt::arg("system", quote_literal(here.system_id)),
      fmt::arg("floor", floor_sql()));
}

}  // namespace outrider
