#include "commands/shared/losses/damage.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <functional>

#include "commands/shared/database/admin_session.h"
#include "core/model/slot_loss.h"
#include "core/route/outbox_layout.h"
#include "formats/debezium/outbox_columns.h"
#include "postgres/gaps/stored_gaps.h"
#include "postgres/preflight/slot_trial.h"
#include "postgres/receipts/lost_slot.h"
#include "postgres/receipts/position_sql.h"
#include "postgres/receipts/table_census.h"
#include "postgres/receipts/table_directory.h"
#include "postgres/receipts/verified_point.h"
#include "postgres/recovery/recovery_sql.h"
#include "postgres/snapshot/row_order.h"

namespace outrider {
namespace {

Result<> examine_receipted_tables(SqlSession& session, const PipelineConfig& pipeline,
                                  const ReceiptState& state, Damage& damage) {
  OUTRIDER_TRY(const TableRule rule, TableRule::create(pipeline.outbox));
  if (rule.empty()) return {};
  OUTRIDER_TRY(const QueryResult rows, session.query(candidate_tables_sql(pipeline, rule)));
  for (const CandidateTable& table : take_candidate_tables(rows, pipeline)) {
    const std::string name = quote_table_name(table.name);
    const std::optional<ReceiptDefinition> definition = table.usable_definition();
    const std::optional<TableReceipts> receipts = state.receipts_of(table.name);
    const auto known = std::ranges::find_if(state.tables, [&](const RegisteredTable& each) {
      return each.outbox == name || each.oid == table.oid;
    });
    if (table.has_time_index) damage.time_indexed.insert(name);
    if (!table.is_sortable) {
      damage.unsortable_table = name;
      damage.key_fault = recovery_obstacle(table);
    }
    if (known != state.tables.end() &&
        (known->outbox != name || has_converted_key(table, *known) ||
         was_converted_since(state, name, damage.contents.delivered_until) ||
         (receipts && !receipts_defect(*known).empty()))) {
      damage.mismatched_tables.insert(name);
    }
    if (definition && known == state.tables.end()) {
      // No relay has seen this table yet, so all of its rows are unsent.
      damage.tables.push_back({{pipeline.source.slot, name, *definition}, std::nullopt});
    } else if (definition && receipts && receipts->definition.encode() == definition->encode()) {
      damage.tables.push_back({*receipts, known->point});
      if (has_converted_key(table, *known))
        damage.receipts_defect = "the key of " + name + " was converted";
      if (damage.receipts_defect.empty()) damage.receipts_defect = receipts_defect(*known);
    } else {
      damage.receipts_defect = name + " has no receipts from before the gap";
    }
  }
  return {};
}

std::string uncounted_table(const ReceiptState& state, const Damage& damage) {
  std::set<std::string> counted;
  for (const Damage::Table& table : damage.tables) counted.insert(table.receipts.outbox);
  for (const RegisteredTable& table : state.tables) {
    if (table.is_absent || !table.receipts() || counted.contains(table.outbox)) continue;
    return table.outbox + " may have unsent rows, but is gone, renamed, changed or unreadable";
  }
  return {};
}

/// A forgotten checkpoint has left its gaps, and in that of its slot the time of its last delivery.
void add_kept_gaps(const std::string& text, Damage& damage) {
  for (const Gap& gap : StoredGaps::decode(text).gaps) {
    damage.contents.gaps.push_back(gap);
    if (!damage.checkpoint && gap.table.empty()) damage.contents.delivered_until = gap.from;
  }
}

Result<> examine_receipts(SqlSession& session, const PipelineConfig& pipeline,
                          const std::string& system_id, Damage& damage) {
  damage.receipts_defect = "the pipeline has no receipts";
  if (!wants_receipts(pipeline)) return {};
  const std::string& slot = pipeline.source.slot;
  OUTRIDER_TRY(const ReceiptState state,
               read_receipt_state(std::bind_front(&SqlSession::query, &session), slot));
  if (!state.is_registered) return {};
  OUTRIDER_TRY(const QueryResult rows, session.query(load_position_sql(slot, false)));
  add_kept_gaps(rows.text(0, "kept_gaps"), damage);
  const std::optional<LostSlot> stored = LostSlot::take(rows);
  if (!stored) return {};
  damage.was_slot_replaced |= stored->note != LostSlot::Note::none;
  const bool was_read = !stored->system_id.empty();
  // A slot that no relay has read is dropped on purpose to get a snapshot.
  damage.has_begun |= was_read || pipeline.source.snapshot == SnapshotMode::never;
  const std::optional<StoredPosition>& checkpoint = damage.checkpoint;
  if (!checkpoint && was_read && !system_id.empty()) {
    damage.is_other_server = stored->system_id != system_id;
  }
  if (checkpoint && std::min(checkpoint->receipts_from, checkpoint->flushed) > stored->position) {
    damage.receipts_defect = "a relay has run without receipts";
    return {};
  }
  damage.receipts_position = stored->position;
  damage.receipts_were_deleted = !rows.is_true(0, "has_marker");
  damage.receipts_defect = damage.receipts_were_deleted ? "the receipts were deleted" : "";
  if (damage.receipts_were_deleted) return {};
  OUTRIDER_TRY(examine_receipted_tables(session, pipeline, state, damage));
  damage.uncounted = uncounted_table(state, damage);
  return {};
}

std::optional<SlotFate> slot_fate_of(const std::optional<SlotFacts>& slot, const Damage& damage) {
  if (slot && slot->is_invalidated()) return SlotFate::lost;
  if (!damage.has_begun) return std::nullopt;
  if (!slot || damage.is_other_server || damage.contents.recovery.gap_from.is_valid()) {
    return SlotFate::lost;
  }
  Lsn left_at = damage.checkpoint ? damage.checkpoint->point.lsn : Lsn::max();
  if (damage.receipts_position.is_valid()) left_at = std::min(left_at, damage.receipts_position);
  if (slot->confirmed_flush_lsn <= left_at) return std::nullopt;
  return damage.was_slot_replaced ? SlotFate::lost : SlotFate::moved;
}

void diagnose_slot(const std::string& name, const std::optional<SlotFacts>& slot, Damage& damage) {
  std::optional<SlotFate> fate = slot_fate_of(slot, damage);
  if (!fate && damage.skips_commits) fate = SlotFate::skips_commits;
  if (!fate) return;
  const bool is_usable = slot && !slot->is_invalidated();
  const Error loss =
      slot_loss(name, *fate, "", is_usable && damage.was_slot_replaced ? kReplacedByRelay : "");
  damage.slot_loss = cause_of(loss);
  damage.slot_diagnosis = with_record(loss, {damage.contents.delivered_until}).message;
  if (damage.is_other_server && damage.has_begun) {
    damage.slot_diagnosis = damage.slot_loss = "slot \"" + name + "\" was on another server";
  }
}

/// Whether the server would leave out commits of a slot that is still in its place. A server goes
/// on cutting transactions for a while, which matters only until a relay has followed its
/// promotion.
Result<bool> skips_commits(SqlSession& session, const ServerFacts& server, const std::string& slot,
                           const std::optional<StoredPosition>& checkpoint) {
  if (!may_try_own_slot(server)) return false;
  OUTRIDER_TRY(const SlotTrial trial, try_slot(session, slot));
  if (trial.finding != SlotTrial::Finding::cuts_transactions || !checkpoint) {
    return trial.finding == SlotTrial::Finding::skips_commits;
  }
  OUTRIDER_TRY(const QueryResult rows,
               session.query("SELECT pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_lsn())"));
  // The name of a WAL file begins with its timeline.
  return !rows.text(0, "pg_walfile_name")
              .starts_with(fmt::format("{:08X}", checkpoint->identity.timeline));
}

/// Sent rows of this second are gone. They were changed, and not deleted, if a row without a
/// receipt was already there when the first of them was sent.
Result<bool> has_rekeyed_rows(SqlSession& session, const TableReceipts& table, Second second) {
  const std::string sql = fmt::format(
      R"({settings}SELECT 1 FROM {table} o WHERE {in_second}
  AND {time} < (SELECT pg_catalog.min(r.written_at) FROM outrider.receipts r
    WHERE {own} AND r.second = {second})
  AND {hash} IN (SELECT hash FROM ({unsent}) unsent) LIMIT 1)",
      fmt::arg("settings", kJoinSettings), fmt::arg("table", table.outbox),
      fmt::arg("in_second", table.definition.between_sql(second, second + 1)),
      fmt::arg("time", table.definition.time_sql()), fmt::arg("own", table.own_sql("r")),
      fmt::arg("second", second), fmt::arg("hash", table.definition.hash_sql()),
      fmt::arg("unsent", table.unsent_rows_sql(second, second + 1)));
  OUTRIDER_TRY(const QueryResult rows, scan_outbox(session, sql));
  return !rows.rows.empty();
}

}  // namespace

const TableReceipts* Damage::receipts_of(const std::string& table) const {
  const auto found = std::ranges::find_if(
      tables, [&table](const Table& each) { return each.receipts.outbox == table; });
  return found != tables.end() ? &found->receipts : nullptr;
}

Result<Damage> examine_damage(SqlSession& session, const PipelineConfig& given,
                              const std::optional<StoredPosition>& checkpoint, SlotUse use) {
  const PipelineConfig pipeline = with_native_columns(given);
  OUTRIDER_TRY(ServerFacts server, read_server(session, "outrider_repair", pipeline.source.slot));
  const std::string system_id = system_identifier_of(session);
  Damage damage;
  // The databases of a server share the names of slots.
  if (server.slot && server.slot->database != server.database) {
    damage.slot_name_is_taken = true;
    server.slot.reset();
  }
  damage.checkpoint = checkpoint;
  damage.contents = CheckpointContents::of(checkpoint);
  damage.has_begun = damage.contents.has_had_slot();
  damage.was_slot_replaced = checkpoint && LostSlot::of(*checkpoint).note != LostSlot::Note::none;
  damage.has_slot = server.slot.has_value();
  damage.is_other_server =
      checkpoint && !system_id.empty() && checkpoint->identity.system_id != system_id;
  damage.receipts_defect = "a standby server has no receipts";
  if (!server.in_recovery) OUTRIDER_TRY(examine_receipts(session, pipeline, system_id, damage));
  if (use == SlotUse::trial) {
    OUTRIDER_TRY(damage.skips_commits,
                 skips_commits(session, server, pipeline.source.slot, checkpoint));
  }
  diagnose_slot(pipeline.source.slot, server.slot, damage);
  const Lsn position = damage.receipts_position;
  damage.receipts_fit_slot =
      server.slot && !server.slot->is_invalidated() && !damage.skips_commits &&
      !damage.is_other_server && !damage.receipts_were_deleted && position.is_valid() &&
      server.slot->confirmed_flush_lsn <= position && position <= server.slot->server_wal_end;
  return damage;
}

bool was_converted_since(const ReceiptState& state, const std::string& table, WallTime since) {
  const auto known = std::ranges::find(state.tables, table, &RegisteredTable::outbox);
  if (known == state.tables.end()) return false;
  const VerifiedPoint point = VerifiedPoint::decode(known->point).value_or(VerifiedPoint());
  return point.converted_at > 0 && WallTime(std::chrono::seconds(point.converted_at + 1)) >= since;
}

Result<Departures> find_departures(SqlSession& session, const Damage& damage) {
  Departures found;
  for (const auto& [table, point] : damage.tables) {
    if (!point) continue;
    TableCensus census(table, *point, !damage.slot_loss.empty(), damage.contents.delivered_until);
    OUTRIDER_TRY(const QueryResult rows, scan_outbox(session, census.statement()));
    census.take(rows);
    if (!census.objection().empty()) found.changed[table.outbox] = census.objection();
    if (found.objection.empty()) found.objection = census.objection();
    if (found.doubt.empty()) found.doubt = census.doubt();
    if (const std::optional<Second> second = census.newly_gone_from()) {
      OUTRIDER_TRY(const bool is_rekeyed, has_rekeyed_rows(session, table, *second));
      if (is_rekeyed) found.rekeyed.insert(table.outbox);
    }
  }
  return found;
}

Result<UnsentRows> count_unsent_rows(SqlSession& session, const Damage& damage) {
  UnsentRows counts;
  for (const auto& [table, point] : damage.tables) {
    OUTRIDER_TRY(const std::int64_t count,
                 count_unsent_between(session, damage, table, kUndated, kEndOfTime));
    if (count > 0) counts[table.outbox] = count;
  }
  return counts;
}

Result<std::int64_t> count_unsent_between(SqlSession& session, const Damage& damage,
                                          const TableReceipts& table, Second from, Second until,
                                          const std::function<void()>& on_slice) {
  std::int64_t count = 0;
  for (from = std::max(from, table.first_second); from < until;) {
    Second end = until;
    if (damage.time_indexed.contains(table.outbox)) {
      OUTRIDER_TRY(const QueryResult slice,
                   session.query(fmt::format("{}SELECT {} AS until", kSliceSettings,
                                             table.slice_end_sql(from, until))));
      end = slice.number(0, "until").value_or(until);
    }
    OUTRIDER_TRY(
        const QueryResult rows,
        scan_outbox(session, fmt::format("{}SELECT pg_catalog.count(*) FROM ({}) unsent",
                                         kJoinSettings, table.unsent_rows_sql(from, end))));
    count += rows.number(0, "count").value_or(0);
    from = end;
    if (from < until && on_slice) on_slice();
  }
  return count;
}

std::string unsent_rows_words(const UnsentRows& rows) {
  if (rows.empty()) return "no row";
  std::int64_t sum = 0;
  for (const auto& [table, count] : rows) sum += count;
  return fmt::format("{} row(s) of {}{}", sum, rows.begin()->first,
                     rows.size() > 1 ? fmt::format(" and {} more table(s)", rows.size() - 1) : "");
}

Result<std::vector<std::string>> list_unordered_tables(SqlSession& session,
                                                       const PipelineConfig& pipeline) {
  std::vector<std::string> unordered;
  OUTRIDER_TRY(const TableRule rule, TableRule::create(pipeline.outbox));
  if (rule.empty()) return unordered;
  OUTRIDER_TRY(QueryResult rows, session.query(candidate_tables_sql(pipeline, rule)));
  std::vector<QualifiedName> undated;
  for (const CandidateTable& table : take_candidate_tables(rows, pipeline)) {
    if (!table.definition) undated.push_back(table.name);
  }
  if (undated.empty()) return unordered;
  OUTRIDER_TRY(rows, session.query(paged_tables_sql(undated)));
  for (const auto& table : take_paged_matches(rows, undated, 0)) {
    if (!table || !*table) continue;
    const auto column = RowOrder::of(pipeline).column_of(**table);
    if (column && !*column) unordered.push_back(quote_table_name((*table)->name));
  }
  return unordered;
}

}  // namespace outrider
