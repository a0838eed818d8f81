#include "postgres/receipts/position_sql.h"

#include <fmt/core.h>

#include "postgres/client/sql_text.h"
#include "postgres/receipts/receipt_registry.h"

namespace outrider {
namespace {

constexpr int kReceiptFormat = 1;

}  // namespace

std::string load_position_sql(const std::string& slot, bool registers) {
  const std::string insert = "INSERT INTO outrider.receipt_pipelines (slot) VALUES (" +
                             quote_literal(slot) + ") ON CONFLICT DO NOTHING; ";
  return fmt::format(
      R"({insert}SELECT format, selection, system_id, timeline, position, slot_kind,
  writers[1] AS writer,
  writers && '{{lost,replaced}}' AS was_lost,
  'replaced' = ANY (writers) AS was_replaced,
  (SELECT pg_catalog.substring(note, '^gaps (.*)')
   FROM pg_catalog.unnest(writers) note
   WHERE note LIKE 'gaps %') AS kept_gaps,
  {has_marker} AS has_marker
FROM outrider.receipt_pipelines
WHERE slot = {slot})",
      fmt::arg("insert", registers ? insert : ""), fmt::arg("has_marker", has_marker_sql(slot)),
      fmt::arg("slot", quote_literal(slot)));
}

Result<std::optional<StoredReceipts>> take_stored_receipts(const QueryResult& rows,
                                                           const SlotIdentity& identity,
                                                           std::uint32_t selection) {
  if (rows.rows.empty()) return std::nullopt;
  if (rows.number(0, "format") != kReceiptFormat) {
    return fail(ErrorKind::configuration,
                "the receipts have format " + rows.text(0, "format") +
                    ", which this version of Outrider cannot read",
                "use the version that wrote them, or set delivery.receipts: off");
  }
  StoredReceipts stored;
  stored.is_interrupted = !rows.value(0, "position");
  if (rows.value(0, "system_id").value_or(identity.system_id) == identity.system_id) {
    stored.position = Lsn::parse(rows.text(0, "position")).value_or(Lsn());
    stored.slot_was_lost = rows.is_true(0, "was_lost");
  }
  stored.writer = rows.text(0, "writer");
  stored.predates_promotion =
      rows.number(0, "timeline").value_or(identity.timeline) != identity.timeline;
  stored.selection_differs = rows.number(0, "selection").value_or(selection) != selection;
  return stored;
}

// After a dump and restore the stored OIDs name other tables, and would look like renames.
// A WAL sender that fails at a row frees the slot, and the relay reads why only after its claim. So
// a free slot that nobody has moved counts as held, as in PeerWatch.
std::string claim_position_sql(const OpenedSlot& slot, std::string_view writer, bool anew) {
  return fmt::format(
      R"(UPDATE outrider.receipt_tables
SET table_oid = NULL
WHERE slot = (
  SELECT slot
  FROM outrider.receipt_pipelines
  WHERE slot = {slot} AND system_id <> {system});
UPDATE outrider.receipt_pipelines
SET writers = ARRAY[{writer}] || ARRAY(
    SELECT note
    FROM pg_catalog.unnest(writers) note
    WHERE note IN ('lost', 'replaced') OR note LIKE 'gaps %'),
  slot_kind = {kind}{reset}
WHERE slot = {slot}
  AND {server}
  AND (
    SELECT coalesce(active_pid = {pid}, confirmed_flush_lsn = '{confirmed}')
    FROM pg_catalog.pg_replication_slots
    WHERE slot_name = {slot})
RETURNING 1)",
      fmt::arg("confirmed", slot.plan.confirmed_flush_lsn.to_string()),
      fmt::arg("slot", quote_literal(slot.identity.slot)),
      fmt::arg("kind", slot_kind_sql(slot.identity.slot)),
      fmt::arg("system", quote_literal(slot.identity.system_id)),
      fmt::arg("writer", quote_literal(writer)), fmt::arg("reset", anew ? ", position = NULL" : ""),
      fmt::arg("server", same_server_sql(slot)), fmt::arg("pid", slot.walsender_pid));
}

// A write from a connection that was given up can arrive late, so the position only grows.
std::string write_position_sql(const OpenedSlot& slot, std::string_view writer, Lsn position) {
  return fmt::format(
      R"(UPDATE outrider.receipt_pipelines
SET position = greatest(
    '{position}', CASE WHEN system_id = {system} AND timeline = {timeline} THEN position END),
  system_id = {system},
  timeline = {timeline},
  writers = writers[1:1]
WHERE slot = {slot} AND writers[1] = {writer} AND {server}
RETURNING 1)",
      fmt::arg("position", position.to_string()),
      fmt::arg("system", quote_literal(slot.identity.system_id)),
      fmt::arg("timeline", slot.identity.timeline),
      fmt::arg("slot", quote_literal(slot.identity.slot)),
      fmt::arg("writer", quote_literal(writer)), fmt::arg("server", same_server_sql(slot)));
}

std::string extend_position_sql(const SlotIdentity& stream, Lsn stored, Lsn position) {
  return fmt::format(
      R"(UPDATE outrider.receipt_pipelines
SET position = '{position}'
WHERE slot = {slot}
  AND system_id = {system}
  AND timeline = {timeline}
  AND position BETWEEN '{stored}' AND '{position}')",
      fmt::arg("position", position.to_string()), fmt::arg("slot", quote_literal(stream.slot)),
      fmt::arg("system", quote_literal(stream.system_id)), fmt::arg("timeline", stream.timeline),
      fmt::arg("stored", stored.to_string()));
}

std::string note_lost_slot_sql(const std::string& slot, Lsn position) {
  return fmt::format(
      R"(UPDATE outrider.receipt_pipelines
SET writers = '{{lost}}'::text[]
  || ARRAY(SELECT note FROM pg_catalog.unnest(writers) note WHERE note LIKE 'gaps %')
WHERE slot = {slot} AND position = '{position}' AND 'replaced' <> ALL (writers))",
      fmt::arg("slot", quote_literal(slot)), fmt::arg("position", position.to_string()));
}

std::string note_replaced_slot_sql(const std::string& slot) {
  return fmt::format(
      R"(UPDATE outrider.receipt_pipelines
SET writers = pg_catalog.array_replace(writers, 'lost', 'replaced')
WHERE slot = {slot})",
      fmt::arg("slot", quote_literal(slot)));
}

std::string keep_gaps_sql(const std::string& slot, const std::string& gaps) {
  return fmt::format(
      R"(UPDATE outrider.receipt_pipelines
SET writers = ARRAY(SELECT note FROM pg_catalog.unnest(writers) note WHERE note NOT LIKE 'gaps %')
  || {added}::text[]
WHERE slot = {slot})",
      fmt::arg("slot", quote_literal(slot)),
      fmt::arg("added", gaps.empty() ? "ARRAY[]" : "ARRAY[" + quote_literal("gaps " + gaps) + "]"));
}

// After a dump and restore the stored OIDs name other tables, and the stored positions other WAL.
std::string forget_receipts_position_sql(const std::string& slot, bool is_other_server) {
  return fmt::format(R"(UPDATE outrider.receipt_tables
SET floor_second = {now} + 1, audit_after = absent_since + interval '1 day',
  earlier_until = CASE WHEN NOT {moved} THEN earlier_until END,
  table_oid = CASE WHEN NOT {moved} THEN table_oid
    WHEN absent_since IS NULL THEN pg_catalog.to_regclass(outbox)::pg_catalog.oid END
WHERE slot = {slot};
UPDATE outrider.receipt_pipelines
SET position = '0/0', system_id = NULL, timeline = NULL,
  writers = ARRAY(SELECT note FROM pg_catalog.unnest(writers) note WHERE note LIKE 'gaps %')
WHERE slot = {slot})",
                     fmt::arg("now", receipt_second_sql("pg_catalog.now()")),
                     fmt::arg("moved", is_other_server), fmt::arg("slot", quote_literal(slot)));
}

std::string write_selection_sql(const std::string& slot, std::uint32_t selection) {
  return fmt::format("UPDATE outrider.receipt_pipelines SET selection = {} WHERE slot = {}; ",
                     selection, quote_literal(slot));
}

std::string same_server_sql(const OpenedSlot& slot) {
  return "pg_catalog.pg_postmaster_start_time() = " + quote_literal(slot.server_started);
}

}  // namespace outrider
