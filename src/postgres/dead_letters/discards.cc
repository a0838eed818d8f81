#include "postgres/dead_letters/discards.h"

#include <fmt/format.h>

#include "base/hex.h"
#include "base/text.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

constexpr char kDiscardKey[] = "system_id, slot, commit_lsn, index_in_transaction, commit_time";

std::string hex_bytes_sql(std::string_view bytes) {
  return "pg_catalog.decode('" + to_hex(bytes) + "', 'hex')";
}

std::string own_table_allows_sql(const char* table, const char* condition) {
  return fmt::format(
      R"(EXISTS (
  SELECT FROM pg_catalog.pg_class c
  WHERE c.relnamespace = pg_catalog.to_regnamespace('outrider') AND c.relname = '{}' AND {}))",
      table, condition);
}

}  // namespace

const SecretText& discards_dsn(const PipelineConfig& config) {
  const bool is_apart =
      config.source.mode != SourceMode::polling && !config.dead_letters.dsn.empty();
  return is_apart ? config.dead_letters.dsn : config.source.dsn;
}

std::string DiscardAccess::sql() {
  const char* const reads =
      "pg_catalog.has_schema_privilege(c.relnamespace, 'USAGE') "
      "AND pg_catalog.has_table_privilege(c.oid, 'SELECT')";
  const char* const notes =
      "pg_catalog.has_table_privilege(c.oid, 'INSERT') "
      "AND pg_catalog.has_table_privilege(c.oid, 'UPDATE') AND NOT pg_catalog.pg_is_in_recovery() "
      "AND EXISTS (SELECT FROM pg_catalog.pg_attribute "
      "WHERE attrelid = c.oid AND attname = 'sent_at')";
  return fmt::format(
      "SELECT {} AS present, {} AS readable, {} AS notes, {} AS letters",
      own_table_allows_sql("discards", "true"), own_table_allows_sql("discards", reads),
      own_table_allows_sql("discards", notes), own_table_allows_sql("dead_letters", reads));
}

DiscardAccess DiscardAccess::of(const QueryResult& rows) {
  const bool is_readable = rows.is_true(0, "readable");
  return {rows.is_true(0, "present"), is_readable, is_readable && rows.is_true(0, "notes"),
          rows.is_true(0, "letters")};
}

std::string keep_discards_sql(std::string_view rows) {
  return fmt::format(
      R"(INSERT INTO outrider.discards
SELECT kept.*
FROM (SELECT *, pg_catalog.now() AS discarded_at FROM ({}) given) given,
  pg_catalog.jsonb_populate_record(NULL::outrider.discards, pg_catalog.to_jsonb(given)) kept
ON CONFLICT DO NOTHING)",
      rows);
}

std::string has_event_id_sql(const std::vector<std::string>& ids) {
  return ids.empty() ? "false" : "event_id IN (" + join(ids, ", ", hex_bytes_sql) + ")";
}

std::string discards_page_sql(const std::string& slot, std::string_view condition) {
  return fmt::format(
      R"(SELECT pg_catalog.encode(event_id, 'hex') AS id,
  pg_catalog.encode((pg_catalog.to_jsonb(d) ->> 'table_name')::bytea, 'hex') AS name,
  pg_catalog.to_jsonb(d) ->> 'sent_at' IS NOT NULL AS resent,
  (pg_catalog.date_part('epoch', discarded_at) * 1000)::bigint AS time,
  pg_catalog.format('({key}) > (%L, %L, %L, %L, %L)', {key}) AS rest
FROM outrider.discards d
WHERE slot = {slot} AND {condition}
ORDER BY {key}
LIMIT {limit})",
      fmt::arg("key", kDiscardKey), fmt::arg("slot", quote_literal(slot)),
      fmt::arg("condition", condition), fmt::arg("limit", kDiscardsPerPage));
}

std::vector<Discard> take_discards(const QueryResult& rows, const TableRule& tables) {
  const bool has_one_table = !tables.has_patterns() && tables.names().size() == 1;
  std::vector<Discard> discards(rows.rows.size());
  for (std::size_t row = 0; row < discards.size(); ++row) {
    Discard& discard = discards[row];
    discard.table = !rows.value(row, "name") && has_one_table
                        ? quote_table_name(tables.names().front())
                        : from_hex(rows.text(row, "name"));
    discard.event_id = from_hex(rows.text(row, "id"));
    discard.time_ms = rows.number(row, "time").value_or(0);
    const Result<QualifiedName> name = parse_table_name(discard.table);
    discard.is_placed = name && tables.matches(*name);
    discard.is_resent = rows.is_true(row, "resent");
  }
  return discards;
}

// The dead letters come first, so that one which is discarded meanwhile is noted either way.
std::string note_resends_sql(const std::string& slot, const std::vector<EventName>& events,
                             bool of_letters) {
  const std::string sent = join(events, ", ", [](const EventName& each) {
    return "(" + hex_bytes_sql(each.table) + ", " + hex_bytes_sql(each.event_id) + ")";
  });
  const std::string letters = fmt::format(
      R"(INSERT INTO outrider.discards ({key}, event_id, table_name, sent_at)
SELECT {key}, event_id, table_name, pg_catalog.now()
FROM outrider.dead_letters
WHERE slot = {slot} AND (table_name, event_id) IN (VALUES {sent})
ON CONFLICT DO NOTHING;
)",
      fmt::arg("key", kDiscardKey), fmt::arg("slot", quote_literal(slot)), fmt::arg("sent", sent));
  return fmt::format(
      R"({letters}UPDATE outrider.discards d
SET sent_at = pg_catalog.now()
FROM (VALUES {sent}) AS sent (table_name, event_id)
WHERE d.slot = {slot} AND d.sent_at IS NULL AND d.event_id = sent.event_id
  AND coalesce(d.table_name = sent.table_name, true))",
      fmt::arg("letters", of_letters ? letters : ""), fmt::arg("sent", sent),
      fmt::arg("slot", quote_literal(slot)));
}

}  // namespace outrider
