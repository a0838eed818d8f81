#include "postgres/schema/doctor_facts.h"

#include <fmt/format.h>

#include <set>
#include <string_view>

#include "postgres/client/sql_text.h"
#include "postgres/preflight/outbox_tables.h"
#include "postgres/replication/wal_only_watch.h"

namespace outrider {

std::string doctor_server_statement() {
  return "SELECT pg_catalog.current_setting('server_version') AS version, "
         "(extract(epoch FROM pg_catalog.clock_timestamp()) * 1000)::bigint AS clock_ms, "
         "coalesce((SELECT ssl FROM pg_catalog.pg_stat_ssl WHERE pid = "
         "pg_catalog.pg_backend_pid()), false) AS tls, "
         "(SELECT setting FROM pg_catalog.pg_settings WHERE name = 'max_wal_size') "
         "AS max_wal_size_mb, " +
         std::string(kStandbyCountSql) +
         " AS physical_slots, "
         "pg_catalog.pg_has_role(CURRENT_USER, 'pg_read_all_settings', 'USAGE') "
         "AS sees_all_settings";
}

void take_doctor_server(const QueryResult& rows, DoctorFacts& facts) {
  if (rows.rows.empty()) {
    return;
  }
  facts.version = rows.text(0, "version");
  facts.clock_ms = rows.number(0, "clock_ms").value_or(0);
  facts.tls = rows.text(0, "tls") == "t";
  facts.max_wal_size_mb = rows.number(0, "max_wal_size_mb").value_or(0);
  facts.physical_slots = rows.number(0, "physical_slots").value_or(0);
  facts.sees_all_settings = rows.text(0, "sees_all_settings") == "t";
}

std::string doctor_wal_rate_statement() {
  return "SELECT wal_bytes::bigint AS wal_bytes, "
         "extract(epoch FROM pg_catalog.now() - stats_reset)::bigint AS wal_seconds "
         "FROM pg_catalog.pg_stat_wal";
}

void take_doctor_wal_rate(const QueryResult& rows, DoctorFacts& facts) {
  if (rows.rows.empty()) {
    return;
  }
  facts.wal_bytes = rows.number(0, "wal_bytes").value_or(0);
  facts.wal_seconds = rows.number(0, "wal_seconds").value_or(0);
}

// The name of another role's session is hidden from a plain role (manual, "pg_stat_activity").
std::string doctor_slot_statement(const std::string& slot) {
  const std::string end = kWalEndSql;
  return "SELECT pg_catalog.pg_wal_lsn_diff(" + end +
         ", s.restart_lsn)::bigint AS retained_bytes, pg_catalog.pg_wal_lsn_diff(" + end +
         ", s.confirmed_flush_lsn)::bigint AS unconfirmed_bytes, "
         "s.safe_wal_size AS safe_wal_bytes, r.application_name AS holder, r.sync_state, "
         "(SELECT wait_event FROM pg_catalog.pg_stat_get_activity(r.pid) WHERE pid = r.pid), "
         "t.spill_txns, t.spill_bytes, pg_catalog.pg_size_bytes("
         "pg_catalog.current_setting('logical_decoding_work_mem')) AS decoding_memory, "
         "t.total_txns, "
         "extract(epoch FROM pg_catalog.now() - t.stats_reset)::bigint AS counted_seconds, "
         "(SELECT (d.stats_reset IS NULL OR d.stats_reset <= t.stats_reset) "
         "AND pg_catalog.current_setting('track_counts')::boolean "
         "AND NOT pg_catalog.pg_is_in_recovery() "
         "FROM pg_catalog.pg_stat_database d WHERE d.datid = s.datoid) AS counts_inserts "
         "FROM pg_catalog.pg_replication_slots s "
         "LEFT JOIN pg_catalog.pg_stat_replication_slots t ON t.slot_name = s.slot_name "
         "LEFT JOIN pg_catalog.pg_stat_replication r ON r.pid = s.active_pid "
         "WHERE s.slot_name = " +
         quote_literal(slot);
}

void take_doctor_slot(const QueryResult& rows, DoctorFacts& facts) {
  if (rows.rows.empty()) {
    return;
  }
  facts.retained_bytes = rows.number(0, "retained_bytes").value_or(0);
  facts.unconfirmed_bytes = rows.number(0, "unconfirmed_bytes").value_or(0);
  facts.safe_wal_bytes = rows.number(0, "safe_wal_bytes");
  facts.spilled_transactions = rows.number(0, "spill_txns").value_or(0);
  facts.spilled_bytes = rows.number(0, "spill_bytes").value_or(0);
  facts.decoding_memory_bytes = rows.number(0, "decoding_memory").value_or(0);
  facts.decoded_transactions = rows.number(0, "total_txns").value_or(0);
  facts.slot_counted_seconds = rows.number(0, "counted_seconds");
  facts.counts_inserts_as_long = rows.text(0, "counts_inserts") == "t";
  facts.holder_application = rows.text(0, "holder");
  facts.holder_sync_state = rows.text(0, "sync_state");
  facts.holder_wait_event = rows.text(0, "wait_event");
}

// Pages as the last vacuum or analyze counted them: the functions that measure a table lock it.
std::string doctor_tables_statement(const TableRule& rule) {
  return fmt::format(R"(
SELECT o.schema_name AS nspname, c.relname, c.relkind = 'p' AS partitioned, u.*,
  CASE WHEN pg_catalog.has_schema_privilege(c.relnamespace, 'USAGE') IS NOT FALSE THEN ARRAY(
    SELECT p FROM pg_catalog.unnest(ARRAY['SELECT', 'UPDATE', 'DELETE']) p
    WHERE CASE p WHEN 'UPDATE' THEN pg_catalog.has_any_column_privilege(c.oid, p)
      ELSE pg_catalog.has_table_privilege(c.oid, p) END IS NOT FALSE) END AS privileges,
  EXISTS (SELECT FROM pg_catalog.pg_stats s WHERE s.schemaname = o.schema_name::name
    AND s.tablename = c.relname AND s.attname = 'headers' AND s.null_frac < 1 OFFSET 0)
    AS fills_headers
FROM ({}) o, {} c, LATERAL (
  SELECT pg_catalog.sum(pg_catalog.pg_stat_get_live_tuples(l.oid))::bigint AS rows,
    pg_catalog.sum(l.relpages::bigint * 8192)::bigint AS bytes,
    pg_catalog.sum(pg_catalog.pg_stat_get_tuples_inserted(l.oid))::bigint AS inserted,
    pg_catalog.sum(pg_catalog.pg_stat_get_tuples_deleted(l.oid))::bigint AS deleted
  FROM pg_catalog.pg_class l WHERE l.oid = ANY ({})) u
WHERE c.relkind IN ('r', 'p') ORDER BY 1, 2)",
                     outbox_tables_sql(rule), kClassOfOutboxTableSql, table_tree_sql("c.oid"));
}

void take_doctor_tables(const QueryResult& rows, DoctorFacts& facts) {
  facts.tables.clear();
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    TableUse use;
    use.name = {rows.text(row, "nspname"), rows.text(row, "relname")};
    use.partitioned = rows.text(row, "partitioned") == "t";
    use.rows = rows.number(row, "rows").value_or(0);
    use.bytes = rows.number(row, "bytes").value_or(0);
    use.inserted = rows.number(row, "inserted").value_or(0);
    use.deleted = rows.number(row, "deleted").value_or(0);
    use.privileges = rows.text(row, "privileges");
    use.fills_headers = rows.text(row, "fills_headers") == "t";
    facts.tables.push_back(std::move(use));
  }
}

std::string doctor_awaited_slots_statement() {
  return R"(SET LOCAL search_path = pg_catalog;
SELECT name, CASE WHEN slot_name IS NULL THEN 'does not exist'
  WHEN slot_type <> 'physical' THEN 'is not a physical slot'
  WHEN invalidation_reason IS NOT NULL THEN 'is invalidated'
  WHEN NOT active THEN 'has no standby connected' END AS fault
FROM string_to_table(current_setting('synchronized_standby_slots'), ',') item,
  lower(btrim(item, E' \t\r\n"')) name LEFT JOIN pg_replication_slots ON slot_name = name
WHERE name <> '')";
}

void take_doctor_awaited_slots(const QueryResult& rows, DoctorFacts& facts) {
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    facts.awaited_slots.push_back({rows.text(row, "name"), rows.text(row, "fault")});
  }
}

// The catalog does not show what an application updates, so type and name have to tell. A key's
// columns, also in an expression, depend on their own table; a trigger depends on those it guards.
std::string doctor_moving_keys_statement(const TableRule& rule) {
  return fmt::format(R"(SET LOCAL search_path = pg_catalog;
SELECT n.nspname, m.relname, a.attname FROM ({}) o, {} c, LATERAL (
  SELECT * FROM pg_class WHERE c.relkind = 'p' AND relkind = 'p' AND oid = ANY ({}) OFFSET 0) m
JOIN pg_namespace n ON n.oid = m.relnamespace JOIN pg_attribute a ON a.attrelid = m.oid
WHERE a.attnum > 0 AND EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass
    AND objid = m.oid AND objsubid = a.attnum AND refobjid = m.oid AND deptype = 'i')
  AND (a.atttypid = 'bool'::regtype
    OR a.atttypid IN ('timestamp'::regtype, 'timestamptz'::regtype, 'date'::regtype)
      AND NOT a.attnotnull AND NOT a.atthasdef
    OR a.attname ~* ('(^|_|is)(sent|published|processed|dispatched|delivered|done|status|state)'
                     || '(_|at|$)'))
  AND NOT EXISTS (SELECT FROM pg_depend JOIN pg_trigger t ON t.oid = objid
    WHERE classid = 'pg_trigger'::regclass AND refclassid = 'pg_class'::regclass
      AND refobjid = m.oid AND refobjsubid = a.attnum AND tgenabled IN ('O', 'A')
      AND tgtype & 18 = 18)  -- BEFORE UPDATE
ORDER BY 1, 2, 3)",
                     outbox_tables_sql(rule), kClassOfOutboxTableSql, table_tree_sql("c.oid"));
}

void take_doctor_moving_keys(const QueryResult& rows, DoctorFacts& facts) {
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    facts.moving_keys.push_back(
        {{rows.text(row, "nspname"), rows.text(row, "relname")}, rows.text(row, "attname")});
  }
}

std::string dead_letter_columns_statement() {
  return "SELECT c.relname, a.attname FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n "
         "ON n.oid = c.relnamespace JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid "
         "WHERE n.nspname = 'outrider' AND c.relname IN ('dead_letters', 'outbox_dead_letters') "
         "AND a.attnum > 0 AND NOT a.attisdropped";
}

DeadLetterColumns read_dead_letter_columns(const QueryResult& rows) {
  DeadLetterColumns found;
  std::set<std::string> there;
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    if (rows.text(row, "relname") == "dead_letters") {
      there.insert(rows.text(row, "attname"));
    } else {
      found.has_view = true;
    }
  }
  for (const std::string& name : dead_letter_column_names()) {
    if (there.count(name) == 0) {
      found.missing.push_back(name);
    }
  }
  return found;
}

const std::vector<std::string>& dead_letter_column_names() {
  static const std::vector<std::string> names = {
      "number",       "system_id",     "slot",          "commit_lsn",   "index_in_transaction",
      "commit_time",  "xid",           "table_name",    "event_id",     "event_type",
      "aggregate_id", "mapped",        "topic",         "partition",    "key",
      "payload",      "header_names",  "header_values", "timestamp_ms", "raw_row",
      "bytes",        "reason",        "code",          "message",      "parked_key",
      "attempts",     "first_failure", "last_failure",  "retry_after",  "last_outcome"};
  return names;
}

}  // namespace outrider
