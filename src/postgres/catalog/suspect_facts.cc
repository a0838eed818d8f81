#include "postgres/catalog/suspect_facts.h"

#include <fmt/format.h>

#include "base/text.h"
#include "postgres/client/sql_text.h"
#include "postgres/client/xid_sql.h"

namespace outrider {
namespace {

// A table has never had a row if its first file is empty and no VACUUM can have shortened that.
// The size takes a brief lock, so it is not asked of a table that a migration holds or awaits. The
// file is identified afterwards, since a migration may have replaced it after the snapshot.
constexpr char kWrittenMembers[] = R"((
SELECT coalesce(json_agg(DISTINCT holder), '[]') FROM pg_class m,
  unnest(ARRAY(WITH RECURSIVE up(relid) AS (SELECT m.oid
    UNION SELECT inhparent FROM up, pg_inherits WHERE inhrelid = relid) TABLE up)) holder
WHERE m.oid = ANY ({tree}) AND CASE
  WHEN m.relkind = 'p' THEN false
  WHEN m.relfilenode <> m.oid OR m.reltuples >= 0 OR m.oid IN (SELECT relation FROM pg_locks
    WHERE mode IN ('AccessExclusiveLock', 'ShareUpdateExclusiveLock')) THEN true
  WHEN pg_relation_size(m.oid) = 0 THEN pg_relation_filenode(m.oid) IS DISTINCT FROM m.oid
  ELSE true END))";

// Each writing command of a transaction has a number, which its rows carry as cmin. If every number
// from the table's birth up to the command `joined` is on a catalog row, none is left for an
// INSERT. A new index or sequence also takes the next number, to fill its file. The objects of
// those commands have OIDs shortly after the table's. A row with an xmax has lost its cmin.
constexpr char kJoinedBeforeInserts[] = R"((
SELECT joined - born = (SELECT count(DISTINCT command) FROM (
    SELECT xmin, xmax, cmin, 0 AS more FROM pg_depend WHERE objid BETWEEN c.oid AND last_oid
      AND classid = ANY ('{{pg_class, pg_type, pg_attrdef, pg_constraint, pg_trigger, pg_proc,
        pg_policy, pg_rewrite, pg_publication_rel}}'::regclass[]::oid[])
    UNION ALL SELECT xmin, xmax, cmin, (relkind = 'S')::int FROM pg_class
      WHERE oid BETWEEN c.oid AND last_oid
    UNION ALL SELECT xmin, xmax, cmin, 1 FROM pg_index WHERE indexrelid BETWEEN c.oid AND last_oid
    UNION ALL SELECT xmin, xmax, cmin, 0 FROM pg_attribute WHERE attrelid BETWEEN c.oid AND last_oid
    UNION ALL SELECT xmin, xmax, cmin, 0 FROM pg_description WHERE objoid BETWEEN c.oid AND last_oid
    UNION ALL SELECT xmin, xmax, cmin, 0 FROM pg_depend
      WHERE refclassid = 'pg_class'::regclass AND refobjid = c.oid
    UNION ALL SELECT n.xmin, n.xmax, n.cmin, 0) x,
    generate_series(x.cmin::text::int8, x.cmin::text::int8 + more) command
  WHERE x.xmin = birth.xmin AND x.xmax = 0 AND command BETWEEN born AND joined - 1)
FROM pg_attribute birth,
  LATERAL (SELECT birth.cmin::text::int8 AS born, {joined} AS joined OFFSET 0) commands,
  LATERAL (SELECT least(c.oid::int8 + 100 + 10 * abs(joined - born), 4294967295)::oid AS last_oid
    WHERE joined IS NOT NULL OFFSET 0) oids
WHERE birth.attrelid = c.oid AND birth.attnum = -1 AND birth.xmax = 0))";

/// How many numbers a command takes is not documented, so it is tested for each major version.
constexpr int kUntestedVersion = 200000;

// wal2json covers a table from the last command that may have given it its name.
constexpr char kNamedByCommand[] = R"(CASE WHEN ty.xmin = birth.xmin AND ty.xmax = 0 THEN CASE
  WHEN age(n.xmin) > age(birth.xmin) THEN ty.cmin::text::int8
  WHEN n.xmin = birth.xmin AND n.xmax = 0 THEN greatest(ty.cmin::text::int8, n.cmin::text::int8)
  WHEN pr.xmax = 0 AND {} THEN greatest(ty.cmin::text::int8, pr.cmin::text::int8)
  END END)";

constexpr char kPublishedByCommand[] =
    "CASE WHEN pr.xmax = 0 AND (pr.xmin = birth.xmin OR {}) THEN pr.cmin::text::int8 END";

// The event trigger publishes in a subtransaction, and notes the transaction that it belongs to.
constexpr char kPublishedByTrigger[] =
    "birth.xmin IN (SELECT xid(a.xid) FROM outrider_ddl.added a WHERE membership = pr.oid)";

// The last change of the schema was the trigger's GRANT, in the call that published the table.
constexpr char kGrantedByTrigger[] =
    R"(birth.xmin IN (
  SELECT xid(a.xid)
  FROM outrider_ddl.added a
  WHERE membership = pr.oid AND a.xmin = n.xmin))";

// A rename writes the table's row type. ATTACH, DETACH, INHERIT and NO INHERIT write its columns.
constexpr char kStoodAlone[] = R"(SET LOCAL search_path = pg_catalog;
SELECT c.oid FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
JOIN pg_attribute birth ON birth.attrelid = c.oid AND birth.attnum = -1
JOIN pg_replication_slots s ON s.slot_name = {slot}
WHERE n.nspname = {schema} AND c.relname = {table}
  AND NOT EXISTS (SELECT FROM pg_inherits WHERE inhrelid = c.oid)
  AND (SELECT bool_and(NOT {in_backlog}
                       OR x.xmin = birth.xmin AND age(x.xmin) > age('{xid}'::xid))
       FROM (SELECT xmin FROM pg_type WHERE oid = c.reltype
             UNION ALL SELECT xmin FROM pg_attribute WHERE attrelid = c.oid) x))";

// DETACH rewrites every column of a partition, which a migration does not do.
constexpr char kLineage[] = R"(SET LOCAL search_path = pg_catalog;
WITH RECURSIVE lineage(relid) AS (
  SELECT c.oid
  FROM pg_class c
  JOIN pg_namespace n ON n.oid = c.relnamespace
  WHERE n.nspname = {schema} AND c.relname = {table}
  UNION
  SELECT inhparent
  FROM lineage
  JOIN pg_inherits ON inhrelid = relid)
SELECT n.nspname, c.relname, NOT EXISTS (
    SELECT
    FROM pg_attribute a
    JOIN pg_attribute birth ON birth.attrelid = a.attrelid AND birth.attnum = -1
    JOIN pg_replication_slots s ON s.slot_name = {slot}
    WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped
      AND (a.xmin = birth.xmin OR NOT {in_backlog})
  ) AS may_be_detached
FROM lineage
JOIN pg_class c ON c.oid = relid
JOIN pg_namespace n ON n.oid = c.relnamespace)";

constexpr char kRenamedRoot[] = R"(SET LOCAL search_path = pg_catalog;
SELECT n.nspname, c.relname FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
JOIN pg_type ty ON ty.oid = c.reltype
JOIN pg_attribute birth ON birth.attrelid = c.oid AND birth.attnum = -1
JOIN pg_replication_slots s ON s.slot_name = {slot}
WHERE c.oid = {oid} AND c.relkind = 'p' AND ty.xmin <> birth.xmin
  AND {in_backlog})";

// A table that is new since the checkpoint is asked about too. Otherwise a series of sign-ups would
// use up the repeats of a check, and leave its last table in doubt.
std::string is_suspect_sql(const CatalogQuestion& question) {
  const auto array_of = [](const auto& items) {
    return quote_literal("{" + join(items, ",") + "}");
  };
  std::string sql = fmt::format("c.oid = ANY ({})", array_of(question.suspects));
  if (!question.checkpoint) return sql;
  return fmt::format("{} OR '{}' || c.oid <> ALL ({})", sql, static_cast<char>(TraceKind::table),
                     array_of(question.checkpoint->traces));
}

}  // namespace

std::string suspect_facts_sql(const CatalogQuestion& question) {
  if (question.suspects.empty()) return "NULL AS written_members, NULL AS joined_before_inserts";
  const bool has_trigger = question.log == TriggerLog::current;
  const std::string joined =
      question.wal2json
          ? fmt::format(kNamedByCommand, has_trigger ? kGrantedByTrigger : "false")
          : fmt::format(kPublishedByCommand, has_trigger ? kPublishedByTrigger : "false");
  return fmt::format(
      "CASE WHEN {0} THEN {1} END AS written_members, "
      "CASE WHEN {0} THEN {2} END AS joined_before_inserts",
      is_suspect_sql(question),
      fmt::format(kWrittenMembers, fmt::arg("tree", table_tree_sql("c.oid"))),
      question.version_num < kUntestedVersion
          ? fmt::format(kJoinedBeforeInserts, fmt::arg("joined", joined))
          : "false");
}

std::string stood_alone_sql(const QualifiedName& table, std::uint32_t xid,
                            const std::string& slot) {
  return fmt::format(kStoodAlone, fmt::arg("slot", quote_literal(slot)),
                     fmt::arg("in_backlog", written_since_sql("x.xmin", "s.catalog_xmin")),
                     fmt::arg("schema", quote_literal(table.schema)),
                     fmt::arg("table", quote_literal(table.table)), fmt::arg("xid", xid));
}

std::string lineage_sql(const QualifiedName& table, const std::string& slot) {
  return fmt::format(kLineage, fmt::arg("slot", quote_literal(slot)),
                     fmt::arg("in_backlog", written_since_sql("a.xmin", "s.catalog_xmin")),
                     fmt::arg("schema", quote_literal(table.schema)),
                     fmt::arg("table", quote_literal(table.table)));
}

Lineage take_lineage(const QueryResult& rows) {
  Lineage lineage;
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    lineage.tables.push_back({rows.text(row, "nspname"), rows.text(row, "relname")});
  }
  lineage.may_be_detached = rows.rows.size() == 1 && rows.is_true(0, "may_be_detached");
  return lineage;
}

std::string renamed_root_sql(std::uint32_t oid, const std::string& slot) {
  return fmt::format(kRenamedRoot, fmt::arg("oid", oid), fmt::arg("slot", quote_literal(slot)),
                     fmt::arg("in_backlog", written_since_sql("ty.xmin", "s.catalog_xmin")));
}

}  // namespace outrider
