#include "postgres/receipts/receipt_registry.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>

#include "base/identifier_limit.h"
#include "base/json.h"
#include "base/text.h"
#include "core/route/event_filter.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/peers/relay_tables.h"
#include "postgres/preflight/outbox_tables.h"
#include "postgres/receipts/owed_rows.h"
#include "postgres/receipts/table_patterns.h"
#include "postgres/receipts/verified_point.h"
#include "postgres/table/row_key.h"
#include "postgres/table/table_description.h"
#include "postgres/table/usable_index.h"

namespace outrider {
namespace {

/// Types from this OID on are not built in, and get another OID in a dump and restore.
constexpr std::uint32_t kFirstUserOid = 16'384;

Error no_receipts(std::string message, std::string hint) {
  return {ErrorKind::configuration, std::move(message), std::move(hint), ""};
}

/// `described` has an array for each column: name, type, type modifier, whether it is part of the
/// primary key, and whether the stream carries it.
Result<ReceiptDefinition> define_receipts(const std::string& table, const JsonDom& described,
                                          const PipelineConfig& config) {
  ReceiptDefinition definition;
  std::vector<Column> columns;
  bool has_key = false;
  for (const JsonDom& each : described.elements()) {
    const std::vector<JsonDom> facts = each.elements();
    const Column& column = columns.emplace_back(
        Column{facts[0].text(), static_cast<std::uint32_t>(facts[1].as_uint64().value_or(0))});
    const bool is_key = facts[3].is_true();
    const bool is_time =
        is_stored_as(config.cleanup.time_column, column.name) && is_timestamp_type(column.type_oid);
    if ((is_key || is_time) && !facts[4].is_true()) {
      return fail(no_receipts(
          fmt::format("the stream does not carry column \"{}\" of {}", column.name, table),
          "publish that column, which must not be a generated one"));
    }
    has_key |= is_key;
    if (is_time) {
      definition.time = column.name;
      definition.time_type = fmt::format("{}({})", column.type_oid, facts[2].text());
    } else if (is_key) {
      definition.key.push_back(column.name);
    }
  }
  if (!has_key) return fail(no_receipts(table + " has no primary key", "add a primary key"));
  if (definition.time.empty()) return fail(no_time_column(table, config.cleanup.time_column));
  // A copy of the table may have its columns in another order.
  std::ranges::sort(definition.key);
  if (config.outbox.filter.empty()) return definition;
  const std::optional<TypePlace> place = find_type_place(columns, config.outbox);
  if (!place) {
    return fail(no_receipts("SQL cannot tell which rows of " + table + " the filter selects",
                            "keep the event type in a column of its own, or in one of type jsonb"));
  }
  definition.filter = config.outbox.filter;
  definition.type_place = *place;
  return definition;
}

/// A key that is only widened keeps its text.
std::string key_types_of(const ReceiptDefinition& definition, const JsonDom& described) {
  std::map<std::string, std::string> types;
  for (const JsonDom& each : described.elements()) {
    const std::vector<JsonDom> facts = each.elements();
    const std::uint64_t oid = facts[1].as_uint64().value_or(0);
    std::string& type = types[facts[0].text()];
    if (oid == kInt2Oid || oid == kInt4Oid || oid == kInt8Oid) {
      type = "integer";
    } else if (oid == kTextOid || oid == kVarcharOid) {
      type = "text";
    } else {
      type = oid >= kFirstUserOid ? "custom" : fmt::format("{}({})", oid, facts[2].text());
    }
  }
  return join(definition.key, ",", [&types](const std::string& column) { return types[column]; });
}

std::string definition_literal(const std::optional<ReceiptDefinition>& definition) {
  return definition ? quote_literal(definition->encode()) : "NULL";
}

std::string registry_key_sql(const std::string& slot, const std::string& outbox) {
  return fmt::format("slot = {} AND outbox = {}", quote_literal(slot), quote_literal(outbox));
}

/// The condition on the rows of outrider.receipt_tables for all that a pipeline keeps of a table.
std::string with_points_sql(const std::string& slot) {
  return fmt::format("slot IN ({}, {}, {})", quote_literal(slot),
                     quote_literal(slot + kPointSuffix), quote_literal(slot + kOwedSuffix));
}

/// A first point has seen no receipt, so it needs no reconciliation to hold. A table with a new
/// name or key keeps its `earlier` point instead, which may be the only evidence of a gap.
std::string first_points_sql(const std::string& slot, const std::vector<std::string>& values) {
  if (values.empty()) return {};
  return fmt::format(
      R"(INSERT INTO outrider.receipt_tables (slot, outbox, definition)
SELECT {slot}, n.outbox, coalesce(n.earlier::jsonb, {present} || pg_catalog.jsonb_build_object(
    'activity', n.activity, 'is_new', n.is_new, 'converted_at', 0))
  || pg_catalog.jsonb_strip_nulls(pg_catalog.jsonb_build_object(
    'key_types', n.key_types, 'converted_at', CASE WHEN n.is_converted THEN {now} END))
FROM (VALUES {values})
  n (outbox, id, time_column, key_types, activity, is_new, is_converted, earlier)
ON CONFLICT (slot, outbox) DO UPDATE SET definition = excluded.definition;
)",
      fmt::arg("slot", quote_literal(slot + kPointSuffix)),
      fmt::arg("present", present_point_sql("n.id", "n.time_column")),
      fmt::arg("now", receipt_second_sql("pg_catalog.now()")),
      fmt::arg("values", join(values, ", ")));
}

/// The first of the two that has a verified point, or null. Either may be null.
const RegisteredTable* with_point(const RegisteredTable* known, const RegisteredTable* former) {
  for (const RegisteredTable* each : {known, former}) {
    if (each != nullptr && VerifiedPoint::decode(each->point)) return each;
  }
  return nullptr;
}

/// Whether it is the same table, and each of its rows has the hash that it had.
bool keeps_hashes(const CandidateTable& table, const RegisteredTable& known) {
  if (known.oid != table.oid || known.is_absent || has_converted_key(table, known)) return false;
  const std::optional<ReceiptDefinition>& before = known.definition;
  const std::optional<ReceiptDefinition>& now = table.definition;
  return before && now && before->key == now->key && before->time == now->time &&
         before->time_type == now->time_type;
}

/// `known` has this table's name, and `former` had its OID under another name. Either may be null.
std::string align_table_sql(const std::string& slot, const CandidateTable& table,
                            const RegisteredTable* known, const RegisteredTable* former,
                            bool anew) {
  // Writing receipts needs no right on the table, so they go on while it cannot be read.
  const std::optional<ReceiptDefinition> usable =
      known != nullptr && known->definition ? table.definition : table.usable_definition();
  const std::string definition = definition_literal(usable);
  const auto goes_on = [&](const RegisteredTable* before) {
    return before == nullptr || definition_literal(before->definition) == definition;
  };
  if (known != nullptr && goes_on(known) && known->oid == table.oid && !known->is_absent && !anew) {
    return {};
  }
  const bool covers_all = !anew && usable && goes_on(known) && goes_on(former) &&
                          (former == nullptr || former->first_second);
  const Second first = former != nullptr ? former->first_second.value_or(kUndated) : kUndated;
  return fmt::format(
      R"(INSERT INTO outrider.receipt_tables AS t (
  slot, outbox, table_oid, definition, first_second, renamed_from)
VALUES ({slot}, {outbox}, {oid}, {definition}, {first_second}, {former})
ON CONFLICT (slot, outbox) DO UPDATE
SET table_oid = excluded.table_oid,
  definition = excluded.definition,
  first_second = CASE
    WHEN (t.first_second, excluded.first_second) IS NOT NULL
      THEN greatest(t.first_second, excluded.first_second)
  END,
  renamed_from = excluded.renamed_from,
  floor_second = NULL,
  audit_after = NULL,
  absent_since = NULL;
)",
      fmt::arg("slot", quote_literal(slot)),
      fmt::arg("outbox", quote_literal(quote_table_name(table.name))), fmt::arg("oid", table.oid),
      fmt::arg("definition", definition),
      fmt::arg("first_second", covers_all ? std::to_string(first) : "NULL"),
      fmt::arg("former", former != nullptr ? quote_literal(former->outbox) : "NULL"));
}

/// The receipts of a table that is gone stay for a day, since a migration may bring it back.
std::string align_absent_sql(const RegisteredTable& table, bool anew) {
  const std::string key = registry_key_sql(table.slot, table.outbox);
  if (table.is_absent && table.is_audit_due) {
    return fmt::format(
        R"(DELETE FROM outrider.receipts WHERE {key};
DELETE FROM outrider.receipt_tables WHERE {with_points} AND outbox = {outbox};
)",
        fmt::arg("key", key), fmt::arg("with_points", with_points_sql(table.slot)),
        fmt::arg("outbox", quote_literal(table.outbox)));
  }
  if (table.is_absent && !anew) return {};
  return fmt::format(
      R"(UPDATE outrider.receipt_tables
SET absent_since = pg_catalog.now(), audit_after = pg_catalog.now() + interval '1 day'{reset}
WHERE {key};
)",
      fmt::arg("reset", anew ? ", definition = NULL, first_second = NULL" : ""),
      fmt::arg("key", key));
}

}  // namespace

Trouble receipts_obstacle(const PipelineConfig& config) {
  if (config.source.mode == SourceMode::polling) {
    return no_receipts("polling marks the rows themselves", "receipts need source.mode: wal");
  }
  if (config.outbox.tables.empty()) {
    return no_receipts("logical messages leave no rows", "receipts need a table in outbox.tables");
  }
  if (!config.delivery.witness) {
    return no_receipts("the pipeline keeps no checkpoint", "set delivery.witness: true");
  }
  if (config.source.allow_row_filter) {
    return no_receipts("the rows that a publication's row filter withholds would seem missing",
                       "use the section filter in place of source.allow_row_filter");
  }
  if (config.outbox.skip_replicated) {
    return no_receipts("the replicated rows that the stream leaves out would seem missing",
                       "use the section filter in place of outbox.skip_replicated");
  }
  return std::nullopt;
}

Result<> check_receipts_option(const PipelineConfig& config) {
  Trouble obstacle = receipts_obstacle(config);
  if (!obstacle || config.delivery.receipts != Receipts::on) return {};
  obstacle->hint += "; or set delivery.receipts: auto";
  return fail(prefixed("delivery.receipts is on, but ", *obstacle));
}

Error receipts_unavailable(bool on_standby) {
  if (on_standby) {
    return {ErrorKind::configuration,
            "delivery.receipts is on, but the server is a standby, which takes no writes",
            "point source.dsn at the primary, or set delivery.receipts: auto", ""};
  }
  return {ErrorKind::configuration,
          "delivery.receipts is on, but the table outrider.receipts does not exist or the relay's "
          "role may not use it",
          "run \"outrider init --apply\" as an administrator; no event is lost", ""};
}

bool wants_receipts(const PipelineConfig& config) {
  return config.delivery.receipts != Receipts::off && !receipts_obstacle(config);
}

bool sends_missed_rows(const PipelineConfig& config) {
  const DeliveryConfig& delivery = config.delivery;
  if (!wants_receipts(config) || delivery.on_missed_rows == OnMissedRows::report) return false;
  return insists_on_recovery(config) ||
         (delivery.on_slot_lost != OnSlotLost::stop && config.outbox.messages.prefixes.empty() &&
          config.source.snapshot != SnapshotMode::only);
}

std::string receipts_installed_sql(bool readable) {
  return fmt::format(
      "(SELECT pg_catalog.count(*) = 3 "
      "FROM pg_catalog.pg_class "
      "WHERE relname IN ('receipts', 'receipt_tables', 'receipt_pipelines') "
      "AND relnamespace = ("
      "SELECT oid FROM pg_catalog.pg_namespace WHERE nspname = 'outrider'){readable})",
      fmt::arg("readable", readable ? " AND pg_catalog.has_schema_privilege(relnamespace, 'USAGE') "
                                      "AND pg_catalog.has_table_privilege(oid, 'SELECT')"
                                    : ""));
}

// A publication's column list is read through JSON, because servers before 15 lack that column.
std::string candidate_tables_sql(const PipelineConfig& config, const TableRule& rule) {
  constexpr std::string_view kActivity =
      R"(c.relfilenode::bigint
  + pg_catalog.pg_stat_get_tuples_inserted(c.oid)
  + pg_catalog.pg_stat_get_tuples_updated(c.oid)
  + pg_catalog.pg_stat_get_tuples_deleted(c.oid))";
  return fmt::format(
      R"(SELECT o.schema_name, o.table_name, c.oid,
  pg_catalog.has_schema_privilege(c.relnamespace, 'USAGE')
    AND pg_catalog.has_table_privilege(c.oid, 'SELECT')
    AND NOT pg_catalog.row_security_active(c.oid) AS is_readable,
  EXISTS (SELECT FROM {indexes} WHERE i.indpred IS NULL AND {by_time}) AS has_time_index,
  CASE WHEN (SELECT pg_catalog.max(atttypid) FROM pg_catalog.pg_attribute
      WHERE attrelid = c.oid AND attnum = ANY (k.columns)) >= {user_oid}
    THEN EXISTS ({row_key}) ELSE true END AS is_sortable,
  CASE WHEN c.relhassubclass THEN (SELECT pg_catalog.sum({activity}) FROM (
    SELECT oid, relfilenode FROM pg_catalog.pg_class WHERE oid = ANY ({tree})) c)
    ELSE {activity} END AS activity,
  (SELECT pg_catalog.json_agg(pg_catalog.json_build_array(attname, atttypid::bigint, atttypmod,
      attnum = ANY (k.columns), attgenerated = '' AND (pg_catalog.jsonb_typeof(p.columns)
        IS DISTINCT FROM 'array' OR p.columns @> pg_catalog.to_jsonb(attnum))) ORDER BY attnum)
    FROM pg_catalog.pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped)
    AS columns
FROM ({tables}) o CROSS JOIN {class} c
LEFT JOIN LATERAL ({primary_key}) k ON true
LEFT JOIN LATERAL (SELECT pg_catalog.to_jsonb(r) -> 'prattrs' AS columns
  FROM pg_catalog.pg_publication_rel r WHERE r.prrelid = c.oid AND r.prpubid = (
    SELECT oid FROM pg_catalog.pg_publication WHERE pubname = {publication}) OFFSET 0) p ON true
WHERE c.relkind IN ('r', 'p'))",
      fmt::arg("indexes", usable_indexes_sql("c.oid")),
      fmt::arg("by_time", index_begins_with_sql(config.cleanup.time_column)),
      fmt::arg("primary_key", kPrimaryKeySql), fmt::arg("user_oid", kFirstUserOid),
      fmt::arg("row_key", row_key_sql()), fmt::arg("activity", kActivity),
      fmt::arg("tree", table_tree_sql("c.oid")), fmt::arg("tables", outbox_tables_sql(rule)),
      fmt::arg("class", kClassOfOutboxTableSql),
      fmt::arg("publication", quote_literal(config.source.publication)));
}

std::vector<CandidateTable> take_candidate_tables(const QueryResult& rows,
                                                  const PipelineConfig& config) {
  std::vector<CandidateTable> tables;
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    CandidateTable& table = tables.emplace_back();
    table.name = {rows.text(row, "schema_name"), rows.text(row, "table_name")};
    table.oid = rows.text(row, "oid");
    table.is_readable = rows.is_true(row, "is_readable");
    table.has_time_index = rows.is_true(row, "has_time_index");
    table.is_sortable = rows.is_true(row, "is_sortable");
    table.activity = rows.text(row, "activity");
    const JsonDom columns = JsonDom::parse(rows.text(row, "columns")).value_or(JsonDom());
    if (auto defined = define_receipts(quote_table_name(table.name), columns, config)) {
      table.key_types = key_types_of(*defined, columns);
      table.definition = std::move(*defined);
    } else {
      table.obstacle = std::move(defined).error();
    }
  }
  return tables;
}

std::optional<TableReceipts> RegisteredTable::receipts() const {
  if (!definition || !first_second) return std::nullopt;
  return TableReceipts{slot, outbox, *definition, *first_second};
}

bool has_converted_key(const CandidateTable& table, const RegisteredTable& known) {
  const std::optional<VerifiedPoint> point = VerifiedPoint::decode(known.point);
  return point && table.definition && point->key_types != table.key_types;
}

// The slot is read after the statement's snapshot was taken, so it can be ahead of a position that
// was updated since. The row's xmax, which is read after the slot, shows that.
std::string registered_tables_sql(const std::string& slot) {
  return fmt::format(
      R"(SELECT t.slot, t.outbox, t.table_oid, t.definition, t.first_second,
  t.floor_second, t.renamed_from,
  (t.audit_after > pg_catalog.now()) IS NOT TRUE AS is_audit_due,
  t.absent_since IS NOT NULL AS is_absent,
  p.position >= coalesce(s.confirmed_flush_lsn, p.position)
    OR (
      SELECT q.xmax::text <> '0'
      FROM outrider.receipt_pipelines q
      WHERE q.slot = s.slot_name) AS is_current,
  t.earlier_until > p.position AS awaits_earlier,
  (pg_catalog.date_part('epoch', t.absent_since) * 1000000)::bigint AS absent_us,
  v.definition AS point
FROM outrider.receipt_tables t
JOIN outrider.receipt_pipelines p USING (slot)
LEFT JOIN pg_catalog.pg_replication_slots s ON s.slot_name = p.slot
LEFT JOIN outrider.receipt_tables v ON v.outbox = t.outbox AND v.slot = {point_slot}{of_slot}
ORDER BY 1, 2)",
      fmt::arg("point_slot", quote_literal(slot + kPointSuffix)),
      fmt::arg("of_slot", slot.empty() ? "" : " WHERE t.slot = " + quote_literal(slot)));
}

std::vector<RegisteredTable> take_registered_tables(const QueryResult& rows) {
  std::vector<RegisteredTable> tables;
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    const auto is = [&](const char* column) { return rows.is_true(row, column); };
    tables.push_back(
        {rows.text(row, "slot"), rows.text(row, "outbox"), rows.text(row, "table_oid"),
         ReceiptDefinition::decode(rows.text(row, "definition")), rows.number(row, "first_second"),
         rows.number(row, "floor_second").value_or(kUndated), rows.text(row, "renamed_from"),
         is("is_audit_due"), is("is_absent"), is("is_current"), is("awaits_earlier"),
         rows.text(row, "point"),
         WallTime(std::chrono::microseconds(rows.number(row, "absent_us").value_or(0)))});
  }
  return tables;
}

std::string register_pipeline_sql(const PipelineConfig& config,
                                  const std::vector<CandidateTable>& tables) {
  const std::string& slot = config.source.slot;
  std::string sql = fmt::format(
      R"(INSERT INTO outrider.receipt_pipelines (slot, selection, slot_kind, position)
VALUES (
  {slot}, {selection}, {kind},
  (SELECT confirmed_flush_lsn
   FROM pg_catalog.pg_replication_slots
   WHERE slot_name = {slot}));
)",
      fmt::arg("slot", quote_literal(slot)), fmt::arg("selection", selection_digest(config.outbox)),
      fmt::arg("kind", slot_kind_sql(slot)));
  sql += write_marker_sql(slot) + record_patterns_sql(config);
  sql += align_registry_sql(slot, tables, {}, true);
  for (const CandidateTable& table : tables) {
    if (const std::optional<ReceiptDefinition> definition = table.usable_definition()) {
      sql += begin_receipts_sql({slot, quote_table_name(table.name), *definition}) + ";\n";
    }
  }
  return sql.substr(0, sql.rfind(';'));
}

std::string has_marker_sql(const std::string& slot) {
  return fmt::format("EXISTS (SELECT FROM outrider.receipts WHERE {})", registry_key_sql(slot, ""));
}

std::string write_marker_sql(const std::string& slot) {
  return fmt::format(
      R"(INSERT INTO outrider.receipts (slot, outbox, kind, second, hashes)
SELECT {slot}, '', 'm', {now}, '{{}}'
WHERE NOT {has_marker};
)",
      fmt::arg("slot", quote_literal(slot)),
      fmt::arg("now", receipt_second_sql("pg_catalog.now()")),
      fmt::arg("has_marker", has_marker_sql(slot)));
}

// Servers before 17 lack the column `failover`, so it is read through JSON.
std::string slot_kind_sql(const std::string& slot) {
  return fmt::format(
      R"((SELECT plugin || CASE
   WHEN pg_catalog.to_jsonb(s) -> 'failover' = 'true' THEN ' failover'
   ELSE ''
 END
 FROM pg_catalog.pg_replication_slots s
 WHERE slot_name = {slot}))",
      fmt::arg("slot", quote_literal(slot)));
}

std::string restart_receipts_sql(const std::string& slot) {
  return fmt::format(
      R"(UPDATE outrider.receipt_pipelines
SET position = NULL,
  writers = pg_catalog.array_remove(pg_catalog.array_remove(writers, 'lost'), 'replaced')
WHERE slot = {slot};
UPDATE outrider.receipt_tables
SET first_second = NULL
WHERE slot = {slot})",
      fmt::arg("slot", quote_literal(slot)));
}

std::string unregister_pipeline_sql(const std::string& slot) {
  return fmt::format(
      R"(DELETE FROM outrider.receipt_pipelines WHERE slot = {slot};
DELETE FROM outrider.receipt_tables WHERE {with_points} OR slot = {owner};
DELETE FROM outrider.receipts WHERE slot = {slot})",
      fmt::arg("owner", quote_literal(slot + kOwnerSuffix)), fmt::arg("slot", quote_literal(slot)),
      fmt::arg("with_points", with_points_sql(slot)));
}

std::string begin_receipts_sql(const TableReceipts& table, Second keep_from, Second keep_until) {
  return begin_owing_receipts_sql(table, std::nullopt, keep_from, keep_until);
}

std::string align_registry_sql(const std::string& slot, const std::vector<CandidateTable>& tables,
                               const std::vector<RegisteredTable>& registered, bool anew) {
  std::map<std::string, const RegisteredTable*> by_name;
  std::map<std::string, const RegisteredTable*> by_oid;
  for (const RegisteredTable& table : registered) {
    by_name[table.outbox] = &table;
    if (!table.is_absent || !by_oid.contains(table.oid)) by_oid[table.oid] = &table;
  }
  std::string sql;
  std::vector<std::string> first_points;
  for (const CandidateTable& table : tables) {
    const auto named = by_name.extract(quote_table_name(table.name));
    const RegisteredTable* known = named ? named.mapped() : nullptr;
    const RegisteredTable* former = by_oid[table.oid];
    const RegisteredTable* earlier = with_point(known, former);
    const bool has_point = earlier != nullptr && earlier == known;
    const bool is_converted = earlier != nullptr && has_converted_key(table, *earlier);
    const std::string aligned = align_table_sql(
        slot, table, known, former == known ? nullptr : former, anew || is_converted);
    sql += aligned;
    if (!aligned.empty() && known != nullptr && !keeps_hashes(table, *known)) {
      sql += forget_owed_rows_sql(slot, "outbox = " + quote_literal(known->outbox)) + ";\n";
    }
    if (!table.definition || (has_point && !is_converted)) continue;
    first_points.push_back(fmt::format(
        "({}, {}, {}, {}, {}, {}, {}, {})", quote_literal(quote_table_name(table.name)), table.oid,
        quote_literal(table.definition->time), quote_literal(table.key_types),
        quote_literal(table.activity), !anew && known == nullptr && former == nullptr, is_converted,
        earlier != nullptr ? quote_literal(earlier->point) : "NULL"));
  }
  for (const auto& [name, table] : by_name) sql += align_absent_sql(*table, anew);
  return sql + first_points_sql(slot, first_points);
}

}  // namespace outrider
