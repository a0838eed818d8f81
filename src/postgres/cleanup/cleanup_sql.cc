#include "postgres/cleanup/cleanup_sql.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "base/check.h"
#include "core/route/outbox_layout.h"
#include "postgres/catalog/catalog_facts.h"
#include "postgres/cleanup/receipted_rows.h"
#include "postgres/cleanup/removal_rule.h"
#include "postgres/client/sql_text.h"
#include "postgres/peers/relay_tables.h"
#include "postgres/preflight/outbox_access.h"
#include "postgres/preflight/outbox_tables.h"
#include "postgres/snapshot/table_parts.h"
#include "postgres/table/long_names.h"
#include "postgres/table/table_description.h"

namespace outrider {
namespace {

/// What a change of a table waits for others: while it waits, writers wait behind it.
constexpr char kShortLock[] = "SET LOCAL lock_timeout = '100ms'; ";

/// Fails as a lock timeout would if one transaction keeps a lock on any of these tables for 200 ms,
/// as pg_dump does. Unlike a wait for the lock, it makes no writer queue.
std::string unless_held_sql(const std::string& tables) {
  static constexpr char kBlock[] = R"(DECLARE holders text[];
BEGIN
  FOR look IN 0..20 LOOP
    SELECT pg_catalog.array_agg(virtualtransaction) INTO holders FROM pg_catalog.pg_locks
    WHERE locktype = 'relation' AND mode <> 'SIReadLock' AND relation IN ({})
      AND database = (SELECT oid FROM pg_catalog.pg_database
                      WHERE datname = pg_catalog.current_database())
      AND (look = 0 OR virtualtransaction = ANY (holders));
    IF holders IS NULL THEN RETURN; END IF;
    PERFORM pg_catalog.pg_sleep(0.01);
  END LOOP;
  RAISE lock_not_available USING MESSAGE = 'another transaction holds a lock on the outbox';
EXCEPTION WHEN insufficient_privilege THEN NULL;
END)";
  return "DO " + quote_literal(fmt::format(kBlock, tables)) + "; ";
}

/// Adding or removing any partition locks the default one.
std::string default_partition_sql(const CleanupTable& table) {
  return fmt::format("(SELECT partdefid FROM pg_catalog.pg_partitioned_table WHERE partrelid = {})",
                     table.oid);
}

/// outbox_20260131, or outbox_20260131150000 for a partition that does not begin at midnight.
constexpr char kPartitionSuffixSql[] =
    "pg_catalog.to_char(r.begins, CASE WHEN r.begins = pg_catalog.date_trunc('day', r.begins) "
    "THEN '_YYYYMMDD' WHEN r.begins = pg_catalog.date_trunc('second', r.begins) "
    "THEN '_YYYYMMDDHH24MISS' ELSE '_YYYYMMDDHH24MISSUS' END)";

/// From the text of a partition's bounds.
std::string bound(const char* which) {
  return "pg_catalog.substring(pg_catalog.pg_get_expr(l.relpartbound, l.oid), '" +
         std::string(which) + " \\(''([^'']+)''\\)')::timestamptz";
}

/// What follows FROM, up to and including the first conditions.
std::string rows_of(const CleanupTable& table, const CleanupLeaf& leaf) {
  return fmt::format("{} o WHERE o.tableoid IN ({}) AND ({})",
                     leaf.through_root ? quote_table_name(table.name) : "ONLY " + leaf.name,
                     join(leaf.members, ", "), leaf.bounds.empty() ? "true" : leaf.bounds);
}

std::string row_time_sql(const CleanupTable& table) {
  const std::string column = "o." + quote_always(table.time.name);
  return table.time.lacks_zone() ? fmt::format("({} AT TIME ZONE 'UTC')", column) : column;
}

/// An xmin that seems to be in the future belongs to a frozen row, which kept it across wraparound.
std::string behind_mark_sql(const CleanupMark& mark) {
  if (mark.xid.empty()) return "false";
  std::string sql = fmt::format(
      R"((pg_catalog.age(o.xmin) > pg_catalog.age({xid}::pg_catalog.xid)
 OR pg_catalog.age(o.xmin) <= (
   SELECT pg_catalog.age(
     pg_catalog.xid(pg_catalog.pg_snapshot_xmax(pg_catalog.pg_current_snapshot()))))))",
      fmt::arg("xid", quote_literal(mark.xid)));
  if (mark.server.empty()) return sql;
  // After a failover this statement can reach the new primary before the stream has noticed that
  // the old one is gone. The mark says nothing about that server's rows.
  return fmt::format("({} AND pg_catalog.pg_postmaster_start_time() = {}::timestamptz)", sql,
                     quote_literal(mark.server));
}

std::string removable_sql(const CleanupTable& table, const CleanupLeaf& leaf,
                          const CleanupMark& mark) {
  return fmt::format("({} AND {} AND {})", sent_by_all_sql(table, leaf),
                     table.needs_mark ? behind_mark_sql(mark) : "true", table.selected);
}

std::string join_settings_for(const CleanupTable& table, bool in_backfill = false) {
  if (in_backfill) return std::string(kJoinSettings) + "SET LOCAL work_mem = '32MB'; ";
  return table.has_receipts() ? kJoinSettings : "";
}

std::string epoch_ms_sql(const std::string& time) {
  return fmt::format("pg_catalog.floor(pg_catalog.date_part('epoch', {}) * 1000)::bigint", time);
}

}  // namespace

CleanupSql::CleanupSql(const PipelineConfig& config, const OtherAddresses& elsewhere)
    : cleanup_(config.cleanup),
      marks_(config.source.polling),
      polls_(config.source.mode == SourceMode::polling),
 readers_(config, elsewhere) {}

Result<CleanupSql> CleanupSql::create(const PipelineConfig& config,
                                      const OtherAddresses& elsewhere) {
  CleanupSql sql(config, elsewhere);
  OUTRIDER_TRY(sql.rule_, TableRule::create(config.outbox));
  return sql;
}

/// One row for each outbox table that exists. A table's size and bounds wait for its lock, so they
/// are not asked of a match that is `locked`.
std::string CleanupSql::table_facts() const {
  return fmt::format(
      "SELECT t.number - 1 AS number, t.schema_name, t.table_name, c.oid, c.relkind, "
      "NOT t.listed AND EXISTS (SELECT FROM pg_catalog.unnest({tree}) m WHERE (m IN (SELECT "
      "relation FROM pg_catalog.pg_locks WHERE mode = 'AccessExclusiveLock' AND database = (SELECT "
      "oid FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database()))) IS TRUE) "
      "AS locked, pg_catalog.has_schema_privilege(c.relnamespace, 'USAGE') AS may_use, "
      "current_user AS role, pg_catalog.has_table_privilege(c.oid, 'SELECT') AND "
      "pg_catalog.has_table_privilege(c.oid, 'DELETE') AS may_delete, "
      "pg_catalog.pg_has_role(c.relowner, 'USAGE') AS may_own, "
      "pg_catalog.pg_get_userbyid(c.relowner) AS owner, "
      "CASE WHEN c.relkind = 'p' THEN {by_time} END AS by_time, "
      "tc.atttypid::bigint AS time_type, tc.attnum AS time_number, {readers} FROM ({tables}) t, "
      "LATERAL (SELECT * FROM pg_catalog.pg_class WHERE relname = "
      "t.table_name AND relkind IN ('r', 'p') AND relnamespace = (SELECT oid FROM "
      "pg_catalog.pg_namespace WHERE nspname = t.schema_name) OFFSET 0) c LEFT JOIN LATERAL "
      "(SELECT attnum, atttypid FROM pg_catalog.pg_attribute WHERE attrelid = c.oid AND "
      "attname = {time} OFFSET 0) tc ON true",
      fmt::arg("tree", table_tree_sql("c.oid")),
      fmt::arg("time", quote_literal(cleanup_.time_column)),
      fmt::arg("by_time", ranged_by_time_sql(cleanup_.time_column)),
      fmt::arg("readers", readers_.columns_sql()), fmt::arg("tables", outbox_tables_sql(rule_)));
}

// Left to itself, the planner reads all of pg_inherits for each partition. OFFSET makes it work out
// a subquery's columns once.
std::string CleanupSql::facts() const {
  // The bounds of other partitions need not be times.
  const std::string by_time = "c.by_time AND i.inhrelid IS NOT NULL";
  return fmt::format(
      "SET LOCAL enable_seqscan = off; "
      "SELECT c.*, c.oid::text AS table_oid, {now} AS now_ms, pg_catalog.pg_is_in_recovery() AS "
      "recovery, {receipts} AS has_receipts, {owners} AS has_owners, l.oid::text AS leaf_oid, "
      "pg_catalog.date_trunc('second', {cutoff})::text AS cutoff, "
      "l.relhastriggers, pg_catalog.pg_stat_get_tuples_deleted(l.oid) AS deletes, NOT "
      "(pg_catalog.has_schema_privilege(l.relnamespace, 'USAGE') AND "
      "pg_catalog.has_table_privilege(l.oid, 'SELECT') AND "
      "pg_catalog.has_table_privilege(l.oid, 'DELETE')) AS through_root, "
      "l.oid::pg_catalog.regclass::text AS leaf, ({part})::text AS part_oid, "
      "l.relfilenode::text AS file, CASE WHEN NOT c.locked THEN {pages} END AS pages, "
      "pg_catalog.pg_stat_get_tuples_inserted(l.oid) + "
      "pg_catalog.pg_stat_get_tuples_updated(l.oid) AS writes, "
      "coalesce(pg_catalog.pg_get_expr(l.relpartbound, l.oid) = 'DEFAULT', false) AS is_default, "
      "nullif(b.ends_at, 'infinity')::text AS ends_at, "
      "coalesce(b.ends_at <= {cutoff}, false) AS is_over, "
      "coalesce(b.begins_at >= {cutoff}, false) AS is_young FROM ({tables} OFFSET 0) c, "
      "LATERAL (SELECT oid, relname, relnamespace, relfilenode, relhastriggers, "
      "CASE WHEN NOT c.locked THEN relpartbound END AS relpartbound FROM pg_catalog.pg_class WHERE "
      "relkind <> 'p' AND "
      "oid = ANY ({tree}) "
      "OFFSET 0) l LEFT JOIN LATERAL (SELECT inhrelid FROM pg_catalog.pg_inherits WHERE "
      "c.relkind = 'p' AND inhrelid = l.oid AND (inhparent = c.oid) IS TRUE OFFSET 0) i ON true, "
      "LATERAL (SELECT CASE WHEN {by_time} THEN {from} END AS begins_at, CASE WHEN {by_time} THEN "
      "{to} END AS ends_at OFFSET 0) b ORDER BY c.number, c.oid, b.ends_at, l.relname",
      fmt::arg("now", epoch_ms_sql("pg_catalog.now()")),
      fmt::arg("receipts", receipts_usable_sql()),
      fmt::arg("owners", polls_ ? "false" : owners_usable_sql()), fmt::arg("part", part_oid_sql()),
      fmt::arg("pages", page_count_sql("l.oid")), fmt::arg("cutoff", cutoff()),
      fmt::arg("tables", table_facts()), fmt::arg("tree", table_tree_sql("c.oid")),
      fmt::arg("by_time", by_time), fmt::arg("from", bound("FROM")), fmt::arg("to", bound("TO")));
}

CleanupTable CleanupSql::take_table(const QueryResult& rows, std::size_t row) const {
  const auto number = static_cast<std::size_t>(rows.number(row, "number").value_or(0));
  CleanupTable table;
  table.is_match = number >= rule_.names().size();
  table.oid = rows.text(row, "table_oid");
  table.owner = rows.text(row, "owner");
  table.time = {cleanup_.time_column, rows.number(row, "time_type").value_or(0),
                rows.number(row, "time_number").value_or(0)};
  table.is_partitioned = rows.value(row, "by_time").has_value();
  table.by_time = rows.text(row, "by_time") == "t";
  table.name = table.is_match
                   ? QualifiedName{rows.text(row, "schema_name"), rows.text(row, "table_name")}
                   : rule_.names()[number];
  readers_.add_to(table, rows, row);
  table.removal_by_hand = fmt::format(
      "DELETE FROM {} o WHERE {}", quote_table_name(table.name),
      sql_and(aged_by(table) + " < " + quote_literal(rows.text(row, "cutoff")), table.selected));
  return table;
}

Result<> CleanupSql::check_table(const CleanupTable& table, const QueryResult& rows,
                                 std::size_t row) const {
  const bool whole_days = cleanup_.method != CleanupMethod::rows;
  const std::string name = quote_table_name(table.name);
  if (table.is_match && (rows.text(row, "may_use") != "t" || rows.text(row, "may_delete") != "t")) {
    return fail(ErrorKind::configuration, "the relay's role may not read and delete its rows",
                grant_hint("SELECT, DELETE", table.name, rows.text(row, "role")));
  }
  if (rows.text(row, "may_delete") != "t") {
    return fail(ErrorKind::configuration, "the relay's role may not delete rows of " + name,
                grant_hint("SELECT, DELETE", table.name, rows.text(row, "role")));
  }
  if (whole_days && rows.text(row, "may_own") != "t") {
    return fail(ErrorKind::configuration,
                "the relay's role may not change the partitions of " + name,
                "run outrider init --apply as an administrator, which lets the role share the "
                "table's ownership, or set cleanup.method: rows");
  }
  if (polls_ && !table.marks) return fail(untrusted_marks_error(marks_, name));
  if (!table.time.is_time() && (whole_days || !polls_ || table.marks->sent_at.empty())) {
    return fail(no_time_column(name, cleanup_.time_column));
  }
  if (whole_days && !table.by_time) {
    return fail(ErrorKind::configuration,
                name + " is not partitioned by \"" + cleanup_.time_column + "\"",
                "set cleanup.method: rows, or make the table with "
                "outrider init --with outbox_table_partitioned");
  }
  return {};
}

/// `shared`: the leaves of this table that can gain members.
void CleanupSql::take_leaf(const QueryResult& rows, std::size_t row, CleanupFacts& facts,
                           std::map<std::string, std::size_t>& shared) const {
  CleanupTable& table = facts.tables.back();
  if (table.is_match && !rows.value(row, "pages")) {
    table.skipped = true;  // It is locked, or was dropped just now.
    table.fault.reset();
  }
  const bool through_root = rows.text(row, "through_root") == "t";
  const std::string oid = rows.text(row, through_root ? "part_oid" : "leaf_oid");
  const std::size_t next = facts.leaves.size();
  const std::size_t index = through_root ? shared.try_emplace(oid, next).first->second : next;
  if (index == next) {
    CleanupLeaf& leaf = facts.leaves.emplace_back();
    leaf.table = facts.tables.size() - 1;
    leaf.name = rows.text(row, "leaf");
    leaf.oid = oid;
    leaf.version = fmt::format("{} {}", table.time.number, table.time.type);
    leaf.through_root = through_root;
    if (oid == rows.text(row, "leaf_oid")) {
      leaf.ends_at = rows.text(row, "ends_at");
      leaf.is_default = rows.text(row, "is_default") == "t";
      leaf.is_day = !leaf.ends_at.empty();
      leaf.is_over = rows.text(row, "is_over") == "t";
      leaf.is_young = !polls_ && rows.text(row, "is_young") == "t";
    }
  }
  CleanupLeaf& leaf = facts.leaves[index];
  leaf.members.push_back(rows.text(row, "leaf_oid"));
  leaf.version += " " + rows.text(row, "file");
  leaf.has_triggers |= rows.text(row, "relhastriggers") == "t";
  leaf.deletes += rows.number(row, "deletes").value_or(0);
  leaf.pages = std::max(leaf.pages, rows.number(row, "pages").value_or(0));
  leaf.writes += rows.number(row, "writes").value_or(0);
}

Result<CleanupFacts> CleanupSql::take_facts(const QueryResult& rows) const {
  if (!rows.rows.empty() && rows.text(0, "recovery") == "t") {
    return fail(ErrorKind::configuration, "the server is a standby, where nothing can be removed",
                "point source.dsn at the primary, or set cleanup.retention_ms: 0");
  }
  CleanupFacts facts;
  std::vector<bool> exists(rule_.names().size());
  std::map<std::string, std::size_t> shared;
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    if (facts.tables.empty() || facts.tables.back().oid != rows.text(row, "table_oid")) {
      CleanupTable& table = facts.tables.emplace_back(take_table(rows, row));
      if (Result<> usable = check_table(table, rows, row); !usable) {
        if (!table.is_match) return fail(std::move(usable).error());
        table.skipped = true;
        table.fault = std::move(usable).error();
      }
      if (!table.is_match) {
        exists[static_cast<std::size_t>(rows.number(row, "number").value_or(0))] = true;
      }
      facts.now_ms = rows.number(row, "now_ms").value_or(0);
      facts.has_receipts = rows.is_true(row, "has_receipts");
      facts.has_owners = rows.is_true(row, "has_owners");
      shared.clear();
    }
    take_leaf(rows, row, facts, shared);
  }
  if (const auto absent = std::find(exists.begin(), exists.end(), false); absent != exists.end()) {
    const QualifiedName& name = rule_.names()[static_cast<std::size_t>(absent - exists.begin())];
    facts.missing =
        fail(ErrorKind::configuration,
             "outbox table " + quote_table_name(name) + " does not exist, or has no partition",
             cut_name_hint(name, "correct outbox.tables, or make the table"))
            .value();
  }
  return facts;
}

std::string CleanupSql::aged_by(const CleanupTable& table) const {
  if (!polls_ || !table.marks) return row_time_sql(table);
  const PolledMarks& marks = *table.marks;
  if (marks_.status_column.empty() && !marks.sent_at.empty()) return marks.sent_at;
  return fmt::format("CASE WHEN {} THEN {} END", marks.is_sent,
                     marks.sent_at.empty() ? row_time_sql(table) : marks.sent_at);
}

/// The row never gets old. A polled row without a time only waits to be published.
std::string CleanupSql::undated(const CleanupTable& table) const {
  return fmt::format("coalesce({} = 'infinity', {})", aged_by(table), !polls_);
}

std::string CleanupSql::cutoff() const {
  return fmt::format("pg_catalog.now() - {} * interval '1 millisecond'", cleanup_.retention_ms);
}

std::string CleanupSql::old_enough(const CleanupTable& table) const {
  return aged_by(table) + " < " + cutoff();
}

// Without a range of pages this is a sequential scan. That is the only way to read a large table
// through a small ring of buffers, and not through the cache that the application needs.
std::string CleanupSql::look(const CleanupFacts& facts, const CleanupLeaf& leaf,
                             const DueMap::Step& step, const CleanupMark& mark) const {
  const CleanupTable& table = facts.tables[leaf.table];
  std::string from = rows_of(table, leaf);
  if (step.kind != DueMap::Step::Kind::survey) {
    from += " AND " + in_pages_sql(step.first, step.end);
  }
  const std::string due = sql_and(old_enough(table), polls_ ? "true" : behind_mark_sql(mark));
  // A row is expected to have its receipts by the time it is due, until a DELETE has left it.
  if (step.follows_removal) from = with_receipts_sql(table, from, due, step.in_backfill);
  const std::string sent =
      fmt::format("CASE WHEN {} THEN {} ELSE {} END", due,
                  step.follows_removal ? sent_by_all_sql(table, leaf) : may_be_sent_sql(table),
                  polls_ ? table.marks->is_sent : "true");
  // OFFSET keeps the planner from repeating the test for each aggregate.
  return fmt::format(
      "{settings}SELECT range, pg_catalog.count(*) FILTER (WHERE goes) AS rows, {oldest} AS "
      "oldest_ms, pg_catalog.count(*) FILTER (WHERE undated AND selected) AS undated, "
      "pg_catalog.count(at) FILTER (WHERE selected AND NOT goes AND NOT undated) AS unknown, "
      "pg_catalog.count(*) FILTER (WHERE NOT selected) AS unselected FROM (SELECT {range} AS "
      "range, (NOT {undated} AND {sent} AND {selected}) IS TRUE AS goes, {undated} AS undated, "
      "{selected} AS selected, {at} AS at FROM {from} OFFSET 0) r GROUP BY 1",
      fmt::arg("settings", join_settings_for(table, step.in_backfill) + kSurveySettings),
      fmt::arg("selected", table.selected),
      fmt::arg("oldest", epoch_ms_sql("least(greatest(pg_catalog.min(at) FILTER (WHERE goes), "
                                      "'epoch'), '9999-01-01')")),
      fmt::arg("range", page_range_sql(step.range_pages)), fmt::arg("undated", undated(table)),
      fmt::arg("sent", sent), fmt::arg("at", aged_by(table)), fmt::arg("from", from));
}

std::vector<DueMap::Found> CleanupSql::take_found(const QueryResult& rows) {
  std::vector<DueMap::Found> found;
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    if (const std::optional<std::int64_t> range = rows.number(row, "range")) {
      found.push_back(
          {*range, rows.number(row, "rows").value_or(0), rows.number(row, "oldest_ms").value_or(0),
           rows.number(row, "unknown").value_or(0), rows.number(row, "undated").value_or(0),
           rows.number(row, "unselected").value_or(0)});
    }
  }
  return found;
}

// The numbers of transactions go round; those of rows are compared by their age.
std::string CleanupSql::horizon() {
  return "SELECT (pg_catalog.pg_snapshot_xmin(pg_catalog.pg_current_snapshot())::text::numeric % "
         "4294967296)::text AS xid";
}

std::string CleanupSql::wal_end() { return kLastRecordEndSql; }

// IS TRUE hides the time from an index, which would give the old rows of all pages each time.
std::string CleanupSql::remove(const CleanupFacts& facts, const CleanupLeaf& leaf,
                               const DueMap::Step& step, const CleanupMark& mark) const {
  OUTRIDER_CHECK(polls_ || !mark.xid.empty(), "rows are removed behind a mark");
  const CleanupTable& table = facts.tables[leaf.table];
  const std::string rows = rows_of(table, leaf) + " AND " + in_pages_sql(step.first, step.end);
  std::string due = fmt::format("{} AND ({} AND {}) IS TRUE",
                                with_receipts_sql(table, rows, old_enough(table), step.in_backfill),
                                old_enough(table), removable_sql(table, leaf, mark));
  std::string returning = "1)";
  if (table.has_receipts()) {
    // IS TRUE makes a subplan of the join. A large one might be scanned anew for each row.
    due = fmt::format("{} AND ((o.tableoid, o.ctid) IN (SELECT o.tableoid, o.ctid FROM {})){}",
                      rows, due, step.in_backfill ? "" : " IS TRUE");
    returning = fmt::format("{}), noted AS ({})", receipts_time_sql(table),
                            note_cleaned_sql(table, "gone o"));
  }
  return fmt::format(
      "{}WITH gone AS (DELETE FROM {} RETURNING {} "
      "SELECT pg_catalog.count(*) AS removed, {} AS due FROM gone",
      join_settings_for(table, step.in_backfill), due, returning,
      leaf.has_triggers ? fmt::format("(SELECT pg_catalog.count(*) FROM {})", due) : "NULL");
}

std::string CleanupSql::count(const CleanupFacts& facts, const CleanupLeaf& leaf,
                              std::int64_t first, std::int64_t end,
                              const CleanupMark& mark) const {
  const CleanupTable& table = facts.tables[leaf.table];
  const std::string rows = rows_of(table, leaf) + " AND " + in_pages_sql(first, end);
  // The form for a backfill holds only these rows' receipts, however many share their seconds.
  return fmt::format(
      "{5}"
      "SELECT pg_catalog.count(*) FILTER (WHERE {0}) AS old, pg_catalog.count(*) FILTER (WHERE {0} "
      "AND {1}) AS removable, pg_catalog.count(*) FILTER (WHERE {2}) AS undated, "
      "pg_catalog.count(*) FILTER (WHERE {0} AND NOT {4}) AS unselected FROM {3}",
      old_enough(table), removable_sql(table, leaf, mark), undated(table),
      with_receipts_sql(table, rows, old_enough(table), true), table.selected,
      join_settings_for(table, true));
}

std::string CleanupSql::as_owner(const CleanupTable& table) const {
  return kShortLock + ("SET LOCAL ROLE " + quote_always(table.owner)) + "; ";
}

// The lock keeps writers out of the one old partition while it is looked at.
std::string CleanupSql::end_partition(const CleanupFacts& facts, const CleanupLeaf& leaf,
                                      const CleanupMark& mark) const {
  OUTRIDER_CHECK(polls_ || !mark.xid.empty(), "partitions are removed behind a mark");
  const CleanupTable& table = facts.tables[leaf.table];
  const std::string rows = "ONLY " + leaf.name + " o";
  const std::string check = fmt::format(
      "BEGIN IF {}::pg_catalog.regclass::pg_catalog.oid <> {} OR EXISTS (SELECT FROM {} AND {} IS "
      "NOT TRUE) THEN RAISE EXCEPTION USING ERRCODE = '{}', MESSAGE = 'not published', DETAIL = "
      "(SELECT pg_catalog.count(*) FROM {} WHERE NOT {}); END IF; END",
      quote_literal(leaf.name), leaf.oid, with_receipts_sql(table, rows + " WHERE true", "true"),
      removable_sql(table, leaf, mark), kNotPublished, rows, table.selected);
  const std::string locked =
      "LOCK TABLE ONLY " + leaf.name + " IN SHARE MODE; DO " + quote_literal(check) + "; ";
  // The table's owner may not read the receipts.
  return unless_held_sql(
             fmt::format("{}, {}, {}", table.oid, leaf.oid, default_partition_sql(table))) +
         (!table.has_receipts() ? as_owner(table) + locked
                                : kShortLock + join_settings_for(table) + locked +
                                      note_cleaned_sql(table, rows) + "; " + as_owner(table)) +
         (cleanup_.method == CleanupMethod::drop_partitions
              ? "DROP TABLE " + leaf.name
              : "ALTER TABLE " + quote_table_name(table.name) + " DETACH PARTITION " + leaf.name);
}

// A range begins at midnight or where a partition ends, and ends at midnight or where one begins.
std::string CleanupSql::missing_ranges(const CleanupFacts& facts, std::size_t table) const {
  std::string rows_there;
  for (const CleanupLeaf& leaf : facts.leaves) {
    if (leaf.table == table && leaf.is_default) {
      rows_there = fmt::format(
          " WHERE NOT EXISTS (SELECT FROM ONLY {0} o WHERE {1} >= r.begins AND {1} < r.ends)",
          leaf.name, row_time_sql(facts.tables[table]));
    }
  }
  return fmt::format(
      R"(WITH made AS MATERIALIZED (
  SELECT coalesce({from}, '-infinity') AS begins, coalesce({to}, 'infinity') AS ends
  FROM pg_catalog.pg_inherits i JOIN pg_catalog.pg_class l ON l.oid = i.inhrelid
  WHERE i.inhparent = {root}::pg_catalog.regclass AND l.oid <> (
    SELECT partdefid FROM pg_catalog.pg_partitioned_table WHERE partrelid = i.inhparent)),
days AS (SELECT pg_catalog.date_trunc('day', pg_catalog.now()) + n * interval '1 day' AS at
  FROM pg_catalog.generate_series(0, {ahead}) n)
SELECT r.begins::timestamp AS begins, r.ends::timestamp AS ends, {name} AS name FROM (
  SELECT at AS begins, least(pg_catalog.date_trunc('day', at) + interval '1 day',
    (SELECT pg_catalog.min(begins) FROM made WHERE begins > at)) AS ends
  FROM (SELECT at FROM days UNION SELECT ends FROM made
    WHERE pg_catalog.date_trunc('day', ends) IN (SELECT at FROM days)) s
  WHERE NOT EXISTS (SELECT FROM made WHERE begins <= at AND at < ends) OFFSET 0) r{rows_there}
ORDER BY 1)",
      fmt::arg("from", bound("FROM")), fmt::arg("to", bound("TO")),
      fmt::arg("root", quote_literal(quote_table_name(facts.tables[table].name))),
      fmt::arg("name",
               derive_name_sql(quote_literal(facts.tables[table].name.table), kPartitionSuffixSql)),
      fmt::arg("ahead", cleanup_.days_ahead), fmt::arg("rows_there", rows_there));
}

std::vector<TimeRange> CleanupSql::take_ranges(const QueryResult& rows) {
  std::vector<TimeRange> ranges;
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    ranges.push_back({rows.text(row, "begins"), rows.text(row, "ends"), rows.text(row, "name")});
  }
  return ranges;
}

// Made first and attached then: ATTACH lets writers go on, CREATE … PARTITION OF does not.
std::string CleanupSql::make_partition(const CleanupFacts& facts, std::size_t table,
                                       const TimeRange& range) const {
  const CleanupTable& root = facts.tables[table];
  const std::string root_name = quote_table_name(root.name);
  const std::string leaf = quote_table_name({root.name.schema, range.partition});
  const std::string zone = root.time.lacks_zone() ? "" : "+00";
  // Where only the partitions have a primary key, the new one takes that of the newest.
  const std::string add_key = fmt::format(
      "BEGIN EXECUTE coalesce((SELECT {0} || pg_catalog.pg_get_constraintdef(oid) FROM (SELECT oid "
      "FROM pg_catalog.pg_constraint WHERE contype = 'p' AND conrelid = ANY ({1}) ORDER BY "
      "conrelid "
      "DESC LIMIT 1) k WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_constraint WHERE contype = 'p' "
      "AND conrelid = {2})), ''); END",
      quote_literal(fmt::format("ALTER TABLE {} ADD ", leaf)), table_tree_sql(root.oid), root.oid);
  return fmt::format(
      "{0}CREATE TABLE {1} (LIKE {2} INCLUDING ALL EXCLUDING IDENTITY EXCLUDING INDEXES); DO {3}; "
      "COMMENT ON TABLE {1} IS {4}; ALTER TABLE {2} ATTACH PARTITION {1} FOR VALUES FROM ({5}) TO "
      "({6})",
      unless_held_sql(default_partition_sql(root)) + as_owner(root), leaf, root_name,
      quote_literal(add_key), quote_literal(kAttachedEmptyComment),
      quote_literal(range.begins + zone), quote_literal(range.ends + zone));
}

}  // namespace outrider
