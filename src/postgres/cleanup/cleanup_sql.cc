#include "postgres/cleanup/cleanup_sql.h"

#include "outrider/route/outbox_layout.h"
#include "postgres/catalog/catalog_facts.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

/// What a change of a table waits for others: while it waits, writers wait behind it.
constexpr char kShortLock[] = "SET LOCAL lock_timeout = '100ms'; ";
constexpr std::size_t kDayStemBytesMax = 53;  ///< What names of 63 bytes leave beside "_20260131".

/// From the text of a partition's bounds.
std::string bound(const char* which) {
  return "pg_catalog.substring(pg_catalog.pg_get_expr(l.relpartbound, l.oid), '" +
         std::string(which) + " \\(''([^'']+)''\\)')::timestamptz";
}

/// The last transaction that attached this table or one of its ancestors; NULL: it has no parent.
std::string joined_by_sql(const std::string& oid) {
  return "(WITH RECURSIVE up AS (SELECT inhparent, xmin AS xid FROM pg_catalog.pg_inherits "
         "WHERE inhrelid = " +
         oid +
         " UNION ALL SELECT i.inhparent, i.xmin FROM up JOIN pg_catalog.pg_inherits i "
         "ON i.inhrelid = up.inhparent) SELECT xid FROM up ORDER BY pg_catalog.age(xid) LIMIT 1)";
}

std::string leaf_target(const CleanupTable& table, const CleanupLeaf& leaf) {
  return leaf.through_root ? quote_table_name(table.name) : "ONLY " + leaf.name;
}

}  // namespace

CleanupSql::CleanupSql(const PipelineConfig& config)
    : cleanup_(config.cleanup), polls_(config.source.mode == SourceMode::polling) {}

Result<CleanupSql> CleanupSql::create(const PipelineConfig& config) {
  CleanupSql sql(config);
  OUTRIDER_TRY(sql.tables_, parse_table_names(config.outbox.tables));
  return sql;
}

std::string CleanupSql::facts() const {
  std::vector<std::string> names;
  for (std::size_t i = 0; i < tables_.size(); ++i) {
    names.push_back("(" + std::to_string(i) + ", " + quote_literal(tables_[i].schema) + ", " +
                    quote_literal(tables_[i].table) + ")");
  }
  const std::string cutoff =
      "pg_catalog.now() - " + std::to_string(cleanup_.retention_ms) + " * interval '1 millisecond'";
  return "SELECT t.number, pg_catalog.pg_is_in_recovery() AS recovery, "
         "pg_catalog.has_table_privilege(c.oid, 'SELECT') AND "
         "pg_catalog.has_table_privilege(c.oid, 'DELETE') AS may_delete, "
         "pg_catalog.pg_has_role(c.relowner, 'USAGE') AS may_own, "
         "pg_catalog.pg_get_userbyid(c.relowner) AS owner, "
         "(SELECT a.atttypid::bigint FROM pg_catalog.pg_attribute a WHERE a.attrelid = c.oid AND "
         "a.attname = " +
         quote_literal(cleanup_.time_column) +
         " AND NOT a.attisdropped) AS time_type, "
         // An application may have a processed_at of its own; with these three it is polling's.
         "(SELECT pg_catalog.count(*) = 3 FROM pg_catalog.pg_attribute a WHERE a.attrelid = c.oid "
         "AND a.attname IN ('processed_at', 'retry_after', 'attempts') AND NOT a.attisdropped) AS "
         "has_processed, EXISTS (SELECT FROM pg_catalog.pg_class r JOIN pg_catalog.pg_namespace s "
         "ON s.oid = r.relnamespace WHERE s.nspname = 'outrider' AND r.relname = "
         "'polling_refusals') AS has_refusals, l.oid::text AS leaf_oid, " +
         joined_by_sql("l.oid") +
         "::text AS since_xid, "
         "NOT (pg_catalog.has_schema_privilege(l.relnamespace, 'USAGE') AND "
         "pg_catalog.has_table_privilege(l.oid, 'SELECT') AND "
         "pg_catalog.has_table_privilege(l.oid, 'DELETE')) AS through_root, "
         "pg_catalog.pg_get_partkeydef(c.oid) AS partition_key, l.oid::pg_catalog.regclass::text "
         "AS leaf, pg_catalog.pg_relation_size(l.oid) / "
         "pg_catalog.current_setting('block_size')::bigint AS pages, "
         "coalesce(pg_catalog.pg_get_expr(l.relpartbound, l.oid) = 'DEFAULT', false) AS "
         "is_default, "
         "EXISTS (SELECT FROM pg_catalog.pg_inherits WHERE inhrelid = l.oid AND inhparent = c.oid) "
         "AS is_child, " +
         bound("TO") + " IS NOT NULL AS has_end, coalesce(" + bound("TO") + " <= " + cutoff +
         ", false) AS is_over FROM (VALUES " + join(names, ", ") +
         ") AS t(number, schema_name, table_name) "
         "JOIN pg_catalog.pg_namespace n ON n.nspname = t.schema_name "
         "JOIN pg_catalog.pg_class c ON c.relnamespace = n.oid AND c.relname = t.table_name "
         "AND c.relkind IN ('r', 'p') "
         "JOIN pg_catalog.pg_class l ON l.relkind <> 'p' AND l.oid = ANY (" +
         table_tree_sql("c.oid") + ") ORDER BY t.number, l.relname";
}

Result<CleanupFacts> CleanupSql::take_facts(const QueryResult& rows) const {
  CleanupFacts facts;
  facts.tables.resize(tables_.size());
  const bool whole_days = cleanup_.method != CleanupMethod::rows;
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    const auto number = static_cast<std::size_t>(rows.number(row, "number").value_or(0));
    const std::string name = quote_table_name(tables_[number]);
    const std::int64_t type = rows.number(row, "time_type").value_or(0);
    CleanupTable& table = facts.tables[number];
    if (rows.text(row, "recovery") == "t") {
      return fail(ErrorKind::configuration, "the server is a standby, where nothing can be removed",
                  "point source.dsn at the primary, or set cleanup.retention_ms: 0");
    }
    if (rows.text(row, "may_delete") != "t") {
      return fail(ErrorKind::configuration, "the relay's role may not delete rows of " + name,
                  "run GRANT SELECT, DELETE ON " + name + " TO the role of source.dsn");
    }
    if (whole_days && rows.text(row, "may_own") != "t") {
      return fail(ErrorKind::configuration,
                  "the relay's role may not change the partitions of " + name,
                  "run GRANT " + quote_identifier(rows.text(row, "owner")) +
                      " TO the role of source.dsn, or set cleanup.method: rows");
    }
    if (type != kTimestamptzOid && type != kTimestampOid) {
      return fail(ErrorKind::configuration,
                  name + " has no column \"" + cleanup_.time_column +
                      "\" with a time, by which old rows are told",
                  "set cleanup.time_column to the column with the time of the event");
    }
    table.name = tables_[number];
    table.owner = rows.text(row, "owner");
    table.is_timestamp = type == kTimestampOid;
    table.has_refusals = rows.text(row, "has_refusals") == "t";
    table.has_processed_at = rows.text(row, "has_processed") == "t";
    table.by_time =
        rows.text(row, "partition_key") == "RANGE (" + quote_identifier(cleanup_.time_column) + ")";
    if (whole_days && !table.by_time) {
      return fail(ErrorKind::configuration,
                  name + " is not partitioned by \"" + cleanup_.time_column + "\"",
                  "set cleanup.method: rows, or make the table with "
                  "outrider init --with outbox_table_partitioned");
    }
    const bool is_day =
        table.by_time && rows.text(row, "is_child") == "t" && rows.text(row, "has_end") == "t";
    facts.leaves.push_back(
        {number, rows.text(row, "leaf"), rows.text(row, "leaf_oid"), rows.text(row, "since_xid"),
         rows.number(row, "pages").value_or(0), rows.text(row, "is_default") == "t", is_day,
         is_day && rows.text(row, "is_over") == "t", rows.text(row, "through_root") == "t"});
  }
  for (std::size_t i = 0; i < tables_.size(); ++i) {
    if (facts.tables[i].name.table.empty()) {
      return fail(
          ErrorKind::configuration,
          "outbox table " + quote_table_name(tables_[i]) + " does not exist, or has no partition",
          "correct outbox.tables, or make the table");
    }
  }
  return facts;
}

std::string CleanupSql::time_of(const CleanupTable& table) const {
  const std::string column = "o." + quote_always(cleanup_.time_column);
  return table.is_timestamp ? "(" + column + " AT TIME ZONE 'UTC')" : column;
}

std::string CleanupSql::published(const CleanupTable& table, const CleanupLeaf& leaf,
                                  const CleanupMark& mark) const {
  const auto age = [](const std::string& xid) {
    return "pg_catalog.age(" + quote_literal(xid) + "::pg_catalog.xid)";
  };
  std::string sql = table.has_processed_at || polls_ ? "o.processed_at IS NOT NULL" : "false";
  if (!polls_) {
    sql += " OR (" + time_of(table) + " > " + quote_literal(mark.rows_after) +
           "::timestamptz AND pg_catalog.age(o.xmin) > " + age(mark.xid);
    if (table.has_processed_at) {
      sql += " AND o.attempts = 0";  // Polling was refused it, and it waits for people.
    }
    if (table.has_refusals) {
      sql +=
          " AND NOT EXISTS (SELECT FROM outrider.polling_refusals x WHERE x.relation = o.tableoid "
          "AND x.tid = o.ctid)";
    }
    if (!leaf.since_xid.empty()) {
      // Not loaded beforehand, nor by the transaction that attached it.
      sql += " AND pg_catalog.age(o.xmin) < " + age(leaf.since_xid);
      // Nor while it was detached, since the facts were read.
      sql += " AND " + joined_by_sql(leaf.oid) + "::text = " + quote_literal(leaf.since_xid);
    }
    sql += ")";
  }
  return "(" + sql + ")";
}

std::string CleanupSql::old_enough(const CleanupTable& table) const {
  return (polls_ ? "o.processed_at" : time_of(table)) + " < pg_catalog.now() - " +
         std::to_string(cleanup_.retention_ms) + " * interval '1 millisecond'";
}

std::string CleanupSql::rows_after(const std::string& noted) const {
  const NotedTime latest = take_noted_time(noted);
  return latest.column == cleanup_.time_column ? latest.time : std::string();
}

NotedTime take_noted_time(const std::string& noted) {
  const std::size_t end = noted.rfind('=');
  return end == std::string::npos ? NotedTime{}
                                  : NotedTime{noted.substr(0, end), noted.substr(end + 1)};
}

std::string CleanupSql::next_xid() {
  return std::string("SELECT ") + kNextXidSql + " AS xid FROM pg_catalog.pg_current_snapshot() s";
}

std::string CleanupSql::latest_row(const CleanupFacts& facts, const std::string& xid) const {
  std::vector<std::string> parts;
  for (const CleanupTable& table : facts.tables) {
    parts.push_back("SELECT " + time_of(table) + " AS at FROM " + quote_table_name(table.name) +
                    " o WHERE pg_catalog.isfinite(" + time_of(table) + ")");
  }
  return "SELECT CASE WHEN "
         "pg_catalog.pg_snapshot_xmin(pg_catalog.pg_current_snapshot())::text::numeric >= " +
         xid + " THEN (SELECT coalesce(pg_catalog.max(a.at), '-infinity')::text FROM (" +
         join(parts, " UNION ALL ") + ") a) END AS latest";
}

// The numbers of transactions go round; those of rows are compared by their age.
std::string CleanupSql::horizon() {
  return "SELECT (pg_catalog.pg_snapshot_xmin(pg_catalog.pg_current_snapshot())::text::numeric % "
         "4294967296)::text AS xid";
}

/// That of the last record, written to disk or not: a row is seen before its commit is.
std::string CleanupSql::wal_end() { return "SELECT pg_catalog.pg_current_wal_insert_lsn() AS lsn"; }

std::string CleanupSql::remove(const CleanupFacts& facts, const CleanupLeaf& leaf,
                               std::int64_t first_page, std::int64_t pages,
                               const CleanupMark& mark) const {
  const CleanupTable& table = facts.tables[leaf.table];
  return "WITH gone AS (DELETE FROM " + leaf_target(table, leaf) + " o WHERE o.ctid >= '(" +
         std::to_string(first_page) + ",0)'::pg_catalog.tid AND o.ctid < '(" +
         std::to_string(first_page + pages) + ",0)'::pg_catalog.tid AND o.tableoid = " + leaf.oid +
         " AND " + old_enough(table) + " AND " + published(table, leaf, mark) +
         " RETURNING 1) SELECT pg_catalog.count(*) AS removed FROM gone";
}

std::string CleanupSql::count(const CleanupFacts& facts, const CleanupLeaf& leaf,
                              const CleanupMark& mark) const {
  const CleanupTable& table = facts.tables[leaf.table];
  return "SELECT pg_catalog.count(*) AS old, pg_catalog.count(*) FILTER (WHERE " +
         published(table, leaf, mark) + ") AS removable FROM " + leaf_target(table, leaf) +
         " o WHERE o.tableoid = " + leaf.oid + " AND " + old_enough(table);
}

std::string CleanupSql::as_owner(const CleanupTable& table) const {
  return kShortLock + ("SET LOCAL ROLE " + quote_always(table.owner)) + "; ";
}

// The lock keeps writers out of the one old partition while it is looked at.
std::string CleanupSql::end_partition(const CleanupFacts& facts, const CleanupLeaf& leaf,
                                      const CleanupMark& mark) const {
  const CleanupTable& table = facts.tables[leaf.table];
  const std::string look =
      "BEGIN IF " + quote_literal(leaf.name) + "::pg_catalog.regclass::pg_catalog.oid <> " +
      leaf.oid + " OR EXISTS (SELECT FROM ONLY " + leaf.name + " o WHERE " +
      published(table, leaf, mark) + " IS NOT TRUE) THEN RAISE EXCEPTION USING ERRCODE = '" +
      kNotPublished + "', MESSAGE = 'not published'; END IF; END";
  return as_owner(table) + "LOCK TABLE ONLY " + leaf.name + " IN SHARE MODE; DO " +
         quote_literal(look) + "; " +
         (cleanup_.method == CleanupMethod::drop_partitions
              ? "DROP TABLE " + leaf.name
              : "ALTER TABLE " + quote_table_name(table.name) + " DETACH PARTITION " + leaf.name);
}

std::string CleanupSql::missing_days(const CleanupFacts& facts, std::size_t table) const {
  const std::string root = quote_literal(quote_table_name(facts.tables[table].name));
  std::string rows_there;
  for (const CleanupLeaf& leaf : facts.leaves) {
    if (leaf.table == table && leaf.is_default) {
      const std::string time = time_of(facts.tables[table]);
      rows_there = " AND NOT EXISTS (SELECT FROM ONLY " + leaf.name + " o WHERE " + time +
                   " >= d.day AND " + time + " < d.day + interval '1 day')";
    }
  }
  return "SELECT pg_catalog.to_char(d.day, 'YYYY-MM-DD') AS day FROM "
         "pg_catalog.generate_series(pg_catalog.date_trunc('day', pg_catalog.now()), "
         "pg_catalog.date_trunc('day', pg_catalog.now()) + " +
         std::to_string(cleanup_.days_ahead) +
         " * interval '1 day', interval '1 day') AS d(day) WHERE NOT EXISTS (SELECT FROM "
         "pg_catalog.pg_inherits i JOIN pg_catalog.pg_class l ON l.oid = i.inhrelid WHERE "
         "i.inhparent = " +
         root + "::pg_catalog.regclass AND coalesce(" + bound("TO") +
         " > d.day, false) AND coalesce(" + bound("FROM") + " < d.day + interval '1 day', true))" +
         rows_there + " ORDER BY d.day";
}

// Made first and attached then: ATTACH lets writers go on, CREATE … PARTITION OF does not.
std::string CleanupSql::make_partition(const CleanupFacts& facts, std::size_t table,
                                       const std::string& day) const {
  const CleanupTable& root = facts.tables[table];
  std::string digits;
  for (const char c : day) {
    if (c != '-') digits += c;
  }
  const QualifiedName leaf{root.name.schema,
                           root.name.table.substr(0, kDayStemBytesMax) + "_" + digits};
  const std::string zone = root.is_timestamp ? "" : "+00";
  const std::string from = day + " 00:00:00" + zone;
  return as_owner(root) + "CREATE TABLE " + quote_table_name(leaf) + " (LIKE " +
         quote_table_name(root.name) +
         " INCLUDING ALL EXCLUDING IDENTITY EXCLUDING INDEXES); COMMENT ON TABLE " +
         quote_table_name(leaf) + " IS " + quote_literal(kAttachedEmptyComment) + "; ALTER TABLE " +
         quote_table_name(root.name) + " ATTACH PARTITION " + quote_table_name(leaf) +
         " FOR VALUES FROM (" + quote_literal(from) + ") TO (" + quote_literal(from) +
         (root.is_timestamp ? "::timestamp" : "::timestamptz") + " + interval '1 day')";
}

}  // namespace outrider
