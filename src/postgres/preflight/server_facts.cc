#include "postgres/preflight/server_facts.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "base/murmur2.h"
#include "base/parse_number.h"
#include "postgres/client/message_schema.h"
#include "postgres/client/sql_text.h"
#include "postgres/preflight/outbox_tables.h"

namespace outrider {

namespace {

constexpr char kSpareSlotPrefix[] = "outrider_take_over_";
constexpr std::size_t kNearNames = 5;

bool flag(const QueryResult& rows, std::size_t row, std::string_view name) {
  return rows.text(row, name) == "t";
}

template <typename T = std::int64_t>
T number(const QueryResult& rows, std::size_t row, std::string_view name, T otherwise = 0) {
  return parse_number<T>(rows.text(row, name)).value_or(otherwise);
}

/// The server formats all settings for each scan of pg_settings, so one scan serves a statement.
constexpr char kSettings[] = "WITH settings AS (SELECT * FROM pg_catalog.pg_settings) ";

std::string setting(std::string_view name) {
  return "(SELECT setting FROM settings WHERE name = " + quote_literal(name) + ")";
}

std::map<std::string, OutboxFacts*> tables_by_oid(ServerFacts& facts) {
  std::map<std::string, OutboxFacts*> tables;
  for (OutboxFacts& table : facts.tables) tables[table.oid] = &table;
  return tables;
}

std::string oid_array(const std::vector<std::string>& oids) {
  return "'{" + join(oids, ",") + "}'::pg_catalog.oid[]";
}

std::string role_exists(std::string_view name) {
  return "EXISTS (SELECT 1 FROM pg_catalog.pg_roles h WHERE h.rolname = " + quote_literal(name) +
         ")";
}

std::string slot_names(const std::string& condition) {
  return "(SELECT pg_catalog.string_agg(slot_name::text, ',' ORDER BY slot_name) FROM "
         "pg_catalog.pg_replication_slots WHERE " +
         condition + ")";
}

// Patroni keeps a session open, and passes these settings on the command line of each server that
// it starts. Managed services are known by their administrative roles.
std::string platform_sql() {
  return "CASE WHEN EXISTS (SELECT 1 FROM pg_catalog.pg_stat_get_activity(NULL) a"
         " WHERE a.application_name IN ('Patroni', 'Patroni heartbeat', 'Patroni restapi'))"
         " OR (SELECT pg_catalog.count(*) = 4 FROM settings"
         " WHERE source = 'command line' AND name IN ('cluster_name', 'wal_log_hints',"
         " 'track_commit_timestamp', 'max_locks_per_transaction')) THEN 'patroni' WHEN " +
         role_exists("rds_replication") + " THEN 'rds' WHEN " + role_exists("cloudsqlsuperuser") +
         " THEN 'cloud_sql' WHEN " + role_exists("azure_pg_admin") + " THEN 'azure' END";
}

Platform platform_named(const std::string& name) {
  if (name == "patroni") return Platform::patroni;
  if (name == "rds") return Platform::rds;
  if (name == "cloud_sql") return Platform::cloud_sql;
  return name == "azure" ? Platform::azure : Platform::plain;
}

}  // namespace

// output_plugin_libraries is shown to members of pg_read_all_settings only, and current_setting()
// would fail for the others; pg_settings just hides the row. rds_replication stands in for the
// REPLICATION attribute where a hosted service does not give that away.
// A digest, since the slot's own name may have the greatest length already.
std::string spare_slot_name(const std::string& slot) {
  return kSpareSlotPrefix + std::to_string(murmur2(slot));
}

std::string server_statement(const std::string& own_application_name) {
  const std::string here = "database = pg_catalog.current_database() AND NOT temporary";
  // A standby of PostgreSQL 19 ignores its own wal_level, and shows the primary's as effective.
  const std::string wal_level = "coalesce(CASE WHEN pg_catalog.pg_is_in_recovery() THEN " +
                                setting("effective_wal_level") + " END, " + setting("wal_level") +
                                ")";
  // REPACK (CONCURRENTLY) takes its slots from max_repack_replication_slots.
  return std::string(kSettings) +
         "SELECT pg_catalog.current_setting('server_version_num') AS version_num, " + wal_level +
         " AS wal_level, " + setting("max_replication_slots") +
         " AS slots_max, "
         "(SELECT pg_catalog.count(*) FROM pg_catalog.pg_replication_slots"
         " WHERE plugin IS DISTINCT FROM 'pgrepack') AS slots_used, " +
         setting("max_wal_senders") +
         " AS senders_max, "
         "(SELECT pg_catalog.count(*) FROM pg_catalog.pg_stat_replication"
         " WHERE application_name IS DISTINCT FROM " +
         quote_literal(own_application_name) +
         ") AS senders_used, "
         "pg_catalog.pg_is_in_recovery() AS in_recovery, "
         "pg_catalog.current_database() AS database, " +
         setting("server_encoding") +
         " AS encoding, r.rolname AS role, "
         "(r.rolsuper OR r.rolreplication OR EXISTS (SELECT 1 FROM pg_catalog.pg_roles h"
         " WHERE h.rolname = 'rds_replication' AND pg_catalog.pg_has_role(r.oid, h.oid, 'USAGE')))"
         " AS may_replicate, "
         "r.rolsuper AS is_superuser, " +
         role_exists("rds_replication") + " AS lends_replication, " + platform_sql() +
         " AS platform, " + setting("cluster_name") +
         " AS cluster_name, "
         "pg_catalog.has_database_privilege(pg_catalog.current_database(), 'CREATE')"
         " AS may_create_in_database, " +
         setting("synchronous_standby_names") + " AS synchronous_standby_names, " +
         setting("output_plugin_libraries") + " AS output_plugin_libraries, " +
         setting("wal_sender_timeout") + " AS wal_sender_timeout_ms, " +
         setting("max_slot_wal_keep_size") + " AS max_slot_wal_keep_mb, " +
         setting("idle_replication_slot_timeout") + " AS idle_slot_timeout, EXISTS (" +
         message_functions_present_sql() +
         ") AS has_emit_message, EXISTS (SELECT FROM pg_catalog.pg_event_trigger WHERE evtname = "
         "'outrider_ddl_drop' AND evtenabled = 'A' AND EXISTS (SELECT FROM pg_catalog.pg_proc f, "
         "pg_catalog.pg_proc r, pg_catalog.pg_class s WHERE f.oid = evtfoid AND r.proname IN "
         "('rules', 'newest', 'epoch') AND r.pronamespace = f.pronamespace AND s.relname = "
         "'unrecorded' AND s.relnamespace = f.pronamespace AND pg_catalog.has_schema_privilege("
         "r.pronamespace, 'USAGE') HAVING pg_catalog.count(*) = 3)) AS has_event_trigger, " +
         slot_names("pg_catalog.starts_with(slot_name::text, " + quote_literal(kSpareSlotPrefix) +
                    ")") +
         " AS spare_slots, " + slot_names(here) + " AS logical_slots, " +
         slot_names(here + " AND NOT active") +
         " AS idle_slots FROM pg_catalog.pg_roles r WHERE r.rolname = current_user";
}

void take_server(const QueryResult& rows, ServerFacts& facts) {
  if (rows.rows.empty()) {
    return;
  }
  facts.version_num = number<int>(rows, 0, "version_num");
  facts.wal_level = rows.text(0, "wal_level");
  facts.slots_max = number(rows, 0, "slots_max");
  facts.slots_used = number(rows, 0, "slots_used");
  facts.senders_max = number(rows, 0, "senders_max");
  facts.senders_used = number(rows, 0, "senders_used");
  facts.in_recovery = flag(rows, 0, "in_recovery");
  facts.database = rows.text(0, "database");
  facts.encoding = rows.text(0, "encoding");
  facts.role = rows.text(0, "role");
  facts.may_replicate = flag(rows, 0, "may_replicate");
  facts.is_superuser = flag(rows, 0, "is_superuser");
  facts.platform = platform_named(rows.text(0, "platform"));
  facts.cluster_name = rows.text(0, "cluster_name");
  facts.lends_replication = flag(rows, 0, "lends_replication");
  facts.may_create_in_database = flag(rows, 0, "may_create_in_database");
  facts.synchronous_standby_names = rows.text(0, "synchronous_standby_names");
  facts.output_plugin_libraries = rows.value(0, "output_plugin_libraries");
  facts.wal_sender_timeout_ms = number(rows, 0, "wal_sender_timeout_ms");
  facts.max_slot_wal_keep_mb = number<std::int64_t>(rows, 0, "max_slot_wal_keep_mb", -1);
  facts.idle_slot_timeout = rows.text(0, "idle_slot_timeout");
  facts.spare_slots = split_setting_list(rows.text(0, "spare_slots"));
  facts.logical_slots = split_setting_list(rows.text(0, "logical_slots"));
  facts.idle_slots = split_setting_list(rows.text(0, "idle_slots"));
  facts.has_event_trigger = flag(rows, 0, "has_event_trigger");
  facts.has_emit_message = flag(rows, 0, "has_emit_message");
}

// A crash empties the log, and a new pattern begins it anew. The row without a name is the
// pattern's own.
std::string trigger_log_statement(const std::string& slot, const TableRule& rule) {
  return "SELECT 1 AS log_knows_matches FROM outrider_ddl.watched w, outrider_ddl.newest(w) n "
         "WHERE w.slot = " +
         quote_literal(slot) +
         " AND w.schema_name = '' AND n.epoch = outrider_ddl.epoch() AND n.complete_since <= ALL "
         "(SELECT confirmed_flush_lsn FROM pg_catalog.pg_replication_slots WHERE slot_name = "
         "w.slot) AND outrider_ddl.rules() -> w.slot ->> 'pattern' = " +
         quote_literal(rule.regex());
}

void take_trigger_log(const QueryResult& rows, ServerFacts& facts) {
  facts.log_knows_matches = !rows.rows.empty();
}

std::string slot_statement(int version_num, const std::string& slot) {
  std::string invalidation = "NULL::text";
  if (version_num >= 170000) {
    invalidation = "invalidation_reason";
  } else if (version_num >= 160000) {
    invalidation = "CASE WHEN conflicting THEN " + quote_literal(kRecoveryConflict) + " END";
  }
  return "SELECT plugin, slot_type, database, temporary, active, active_pid, confirmed_flush_lsn, "
         "wal_status, " +
         std::string(version_num >= 140000 ? "two_phase" : "false") + " AS two_phase, " +
         std::string(kWalEndSql) + " AS server_wal_end, " + invalidation +
         " AS invalidation_reason, " +
         (version_num >= kHasFailoverSlots ? "synced AS synced, failover"
                                           : "false AS synced, false AS failover") +
         " FROM pg_catalog.pg_replication_slots WHERE slot_name = " + quote_literal(slot);
}

void take_slot(const QueryResult& rows, ServerFacts& facts) {
  facts.slot.reset();
  if (rows.rows.empty()) {
    return;
  }
  SlotFacts slot;
  slot.plugin = rows.text(0, "plugin");
  slot.type = rows.text(0, "slot_type");
  slot.database = rows.text(0, "database");
  slot.temporary = flag(rows, 0, "temporary");
  slot.two_phase = flag(rows, 0, "two_phase");
  slot.active = flag(rows, 0, "active");
  slot.active_pid = number<int>(rows, 0, "active_pid");
  slot.confirmed_flush_lsn = Lsn::parse(rows.text(0, "confirmed_flush_lsn")).value_or(Lsn());
  slot.server_wal_end = Lsn::parse(rows.text(0, "server_wal_end")).value_or(Lsn());
  slot.wal_status = rows.text(0, "wal_status");
  slot.invalidation_reason = rows.text(0, "invalidation_reason");
  slot.synced = flag(rows, 0, "synced");
  slot.failover = flag(rows, 0, "failover");
  facts.slot = slot;
}

std::string publication_statement(const std::string& publication) {
  return "SELECT puballtables, pubinsert, pubupdate, pubdelete, pubtruncate, pubviaroot "
         "FROM pg_catalog.pg_publication WHERE pubname = " +
         quote_literal(publication);
}

void take_publication(const QueryResult& rows, ServerFacts& facts) {
  facts.publication.reset();
  if (rows.rows.empty()) {
    return;
  }
  facts.publication = PublicationFacts{
      .all_tables = flag(rows, 0, "puballtables"),
      .publishes_insert = flag(rows, 0, "pubinsert"),
      .publishes_update = flag(rows, 0, "pubupdate"),
      .publishes_delete = flag(rows, 0, "pubdelete"),
      .publishes_truncate = flag(rows, 0, "pubtruncate"),
      .via_root = flag(rows, 0, "pubviaroot"),
  };
}

// One row a column, so that no array text has to be parsed. pg_publication_tables would open and
// lock every published table. As in pgoutput, a published schema overrides a table's row filter and
// column list. A table that has just been dropped counts as published, as it has no rows to lose.
// A publication of all tables has entries only for those that it leaves out (PostgreSQL 19).
std::string published_tables_statement(int version_num, const std::string& publication,
                                       const std::vector<std::string>& oids) {
  const bool since_15 = version_num >= 150000;
  const char* by_schema = since_15 ? "p.puballtables OR EXISTS (SELECT FROM "
                                     "pg_catalog.pg_publication_namespace WHERE pnnspid = "
                                     "c.relnamespace AND pnpubid = p.oid)"
                                   : "p.puballtables";
  const std::string columns = fmt::format(
      "SELECT attname FROM pg_catalog.pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT "
      "attisdropped AND CASE WHEN NOT w.whole AND r.prattrs IS NOT NULL THEN attnum = ANY "
      "(r.prattrs::pg_catalog.int2[]) ELSE {} END",
      version_num >= 180000 ? "attgenerated IN ('', p.pubgencols)" : "true");
  const std::string at_least_one = "coalesce(NULLIF(ARRAY(" + columns + "), '{}'), '{NULL}')";
  return fmt::format(
      "SELECT t.oid, {filter} AS has_row_filter, {column} AS column_name "
      "FROM pg_catalog.pg_publication p CROSS JOIN pg_catalog.unnest({oids}) t(oid) "
      "LEFT JOIN pg_catalog.pg_class c ON c.oid = t.oid "
      "LEFT JOIN pg_catalog.pg_publication_rel r ON r.prrelid = t.oid AND r.prpubid = p.oid "
      "CROSS JOIN LATERAL (SELECT {by_schema} AS whole OFFSET 0) w "
      "WHERE p.pubname = {name} AND (c.oid IS NULL OR w.whole OR r.oid IS NOT NULL) "
      "AND NOT (p.puballtables AND r.oid IS NOT NULL)",
      fmt::arg("filter", since_15 ? "NOT w.whole AND r.prqual IS NOT NULL" : "false"),
      fmt::arg("column", since_15 ? "pg_catalog.unnest(" + at_least_one + ")" : "NULL"),
      fmt::arg("oids", oid_array(oids)), fmt::arg("by_schema", by_schema),
      fmt::arg("name", quote_literal(publication)));
}

void take_published_tables(const QueryResult& rows, ServerFacts& facts) {
  facts.published.clear();
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    PublishedTable& table = facts.published[rows.text(row, "oid")];
    table.has_row_filter = flag(rows, row, "has_row_filter");
    if (const auto& column = rows.value(row, "column_name")) {
      table.columns_known = true;
      table.columns.push_back(*column);
    }
  }
}

std::string tables_statement(const TableRule& rule) {
  return fmt::format(
      "SELECT c.oid, o.schema_name AS nspname, c.relname, c.relkind, c.relpersistence, "
      "c.relispartition, pg_catalog.pg_get_userbyid(c.relowner) AS owner, "
      "pg_catalog.pg_has_role(c.relowner, 'USAGE') AS may_alter FROM ({}) o, {} c",
      outbox_tables_sql(rule), kClassOfOutboxTableSql);
}

void take_tables(const QueryResult& rows, ServerFacts& facts) {
  facts.tables.clear();
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    OutboxFacts table;
    table.oid = rows.text(row, "oid");
    table.name = {rows.text(row, "nspname"), rows.text(row, "relname")};
    table.kind = rows.letter(row, "relkind");
    table.persistence = rows.letter(row, "relpersistence");
    table.is_partition = flag(rows, row, "relispartition");
    table.owner = rows.text(row, "owner");
    table.may_alter = flag(rows, row, "may_alter");
    if (facts.rule.matches(table.name)) facts.tables.push_back(std::move(table));
  }
  std::ranges::sort(facts.tables, std::less<>(), &OutboxFacts::name);
  facts.wanted = facts.rule.names();
  for (const OutboxFacts& table : facts.tables) {
    if (!facts.rule.lists(table.name)) facts.wanted.push_back(table.name);
  }
}

const OutboxFacts* ServerFacts::find_table(const QualifiedName& name) const {
  const auto found = std::ranges::lower_bound(tables, name, std::less<>(), &OutboxFacts::name);
  return found != tables.end() && found->name == name ? &*found : nullptr;
}

// A name is near if it differs in case or schema, or has "outbox" in it.
std::string near_names_statement(const std::vector<QualifiedName>& missing, std::size_t present) {
  const auto lowered = [](const QualifiedName& name) {
    return "pg_catalog.lower(" + quote_literal(name.table) + ")";
  };
  return fmt::format(
      "SELECT n.nspname, c.relname FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON "
      "n.oid = c.relnamespace WHERE c.relkind IN ('r', 'p') AND NOT c.relispartition AND n.nspname "
      "NOT IN ('pg_catalog', 'information_schema') AND (pg_catalog.lower(c.relname) IN ({}) OR "
      "c.relname ILIKE '%outbox%') ORDER BY 1, 2 LIMIT {}",
      join(missing, ", ", lowered), present + kNearNames);
}

void take_near_names(const QueryResult& rows, ServerFacts& facts) {
  for (std::size_t row = 0; row < rows.rows.size() && facts.near_names.size() < kNearNames; ++row) {
    QualifiedName name{rows.text(row, "nspname"), rows.text(row, "relname")};
    if (facts.find_table(name) == nullptr) facts.near_names.push_back(std::move(name));
  }
}

std::string columns_statement(const std::vector<std::string>& oids) {
  return "SELECT attrelid, attname, atttypid, attgenerated FROM pg_catalog.pg_attribute "
         "WHERE attrelid = ANY (" +
         oid_array(oids) + ") AND attnum > 0 AND NOT attisdropped ORDER BY attrelid, attnum";
}

void take_columns(const QueryResult& rows, ServerFacts& facts) {
  const auto tables = tables_by_oid(facts);
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    const auto found = tables.find(rows.text(row, "attrelid"));
    if (found == tables.end()) {
      continue;
    }
    OutboxFacts* table = found->second;
    const std::string name = rows.text(row, "attname");
    table->columns.push_back({name, number<std::uint32_t>(rows, row, "atttypid")});
    if (const char generated = rows.letter(row, "attgenerated"); generated != '\0') {
      table->generated[name] = generated;
    }
  }
}

// The subqueries keep each look-up on its index, also where the catalogs have never been analyzed.
std::string partitions_statement(const std::vector<std::string>& oids) {
  return fmt::format(
      "SELECT r.oid AS root, c.oid, n.nspname, c.relname, c.relkind, c.relpersistence "
      "FROM pg_catalog.unnest({}) r(oid), pg_catalog.unnest({}) m(oid), "
      "LATERAL (SELECT * FROM pg_catalog.pg_class WHERE oid = m.oid OFFSET 0) c, "
      "LATERAL (SELECT * FROM pg_catalog.pg_namespace WHERE oid = c.relnamespace OFFSET 0) n "
      "WHERE m.oid <> r.oid",
      oid_array(oids), table_tree_sql("r.oid"));
}

void take_partitions(const QueryResult& rows, ServerFacts& facts) {
  const auto tables = tables_by_oid(facts);
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    if (const auto found = tables.find(rows.text(row, "root")); found != tables.end()) {
      found->second->partitions.push_back({{rows.text(row, "nspname"), rows.text(row, "relname")},
                                           rows.letter(row, "relkind"),
                                           rows.letter(row, "relpersistence"),
                                           rows.text(row, "oid")});
    }
  }
}

}  // namespace outrider
