#include "postgres/catalog/catalog_facts.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <string_view>

#include "base/json.h"
#include "base/parse_number.h"
#include "postgres/catalog/event_trigger.h"
#include "postgres/catalog/suspect_facts.h"
#include "postgres/client/sql_text.h"
#include "postgres/client/xid_sql.h"
#include "postgres/preflight/outbox_tables.h"

namespace outrider {
namespace {


constexpr char kPosition[] = R"(
SELECT CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn()
            ELSE pg_current_wal_insert_lsn() END AS lsn,
  s AS snapshot, pg_snapshot_xmin(s) AS oldest_xid, {} AS next_xid, {} AS digest,
  floor(date_part('epoch', statement_timestamp()) * 1000)::int8 AS time_ms
FROM pg_current_snapshot() s)";

// The reference to p makes this run after the position was read. It finds the marks that an
// unfinished transaction leaves when it renames, moves or replaces an outbox table or its schema,
// or gives the table its first partition or child. A further one leaves no mark on these rows.
constexpr char kWithMarks[] = R"(
SELECT p.*, m.* FROM ({} OFFSET 0) p, LATERAL (
  SELECT string_agg(concat_ws(',', n.xmax, c.xmax), ',') AS marks,
    bool_or(c.relhassubclass) AS may_have_children
  FROM ({}) t,
    LATERAL (SELECT oid, xmax FROM pg_namespace WHERE nspname = schema_name OFFSET 0) n,
    LATERAL (SELECT xmax, relhassubclass FROM pg_class
             WHERE relnamespace = n.oid AND relname = table_name OFFSET 0) c
  WHERE p.lsn IS NOT NULL) m)";

constexpr char kMembersDigest[] = R"(concat(' ', (
SELECT sum((SELECT sum(hashtextextended(concat_ws(' ', m.oid, m.xmin,
              (SELECT xmin FROM pg_namespace WHERE oid = m.relnamespace)), 0))
            FROM pg_class m WHERE m.oid = ANY ({})))
FROM ({}) t, LATERAL (SELECT oid FROM pg_class WHERE relname = table_name AND relnamespace =
  (SELECT oid FROM pg_namespace WHERE nspname = schema_name) OFFSET 0) c)))";

// One row about the members `m` of outbox table `c`; the letters are those of TraceKind.
//
// ALTER TABLE's rewrite gives a table another TOAST table; TRUNCATE, VACUUM FULL and CLUSTER keep
// it. The test of OIDs finds a rewrite in the transaction that created the table.
//
// Rows that a table had when it was attached never reach the stream, and their xids do not tell
// them from later ones: a subtransaction's xid is above that of the transaction that attaches.
// The same holds for a child until ALTER PUBLICATION lists it. Only a table that inherits from
// birth has a column that is as old as its system columns.
constexpr char kMembers[] = R"(
SELECT count(*) - 1 || ' (' || left(md5(string_agg(m.oid::text, ',' ORDER BY m.oid)
    FILTER (WHERE m.oid <> c.oid)), 8) || ')' AS leaves,
  min(name) FILTER (WHERE m.oid <> c.oid AND (m.relkind = 'f' OR relpersistence <> 'p')) bad_leaf,
  min(name) FILTER (WHERE is_child AND (mr.oid IS NULL OR {child_filter} IS NOT NULL) AND NOT EXISTS
    (SELECT FROM {schemas} s WHERE pnpubid = p.oid AND pnnspid = mn.oid OFFSET 0)) AS bad_child,
  min(name) FILTER (WHERE p.puballtables AND mr.oid IS NOT NULL) AS excepted,
  json_agg(json_build_object('oid', m.oid, 'schema', mn.nspname, 'name', m.relname)) AS members,
  string_agg(DISTINCT concat_ws(',', m.xmax, mr.xmax), ',') AS xmaxes,
  string_agg(DISTINCT concat_ws(',',
    CASE WHEN m.relfilenode NOT IN (0, m.oid) THEN 'v' || m.relfilenode END,
    CASE WHEN m.relkind <> 'r' OR m.relfilenode = m.oid THEN NULL
      WHEN m.reltoastrelid = 0 THEN 'f' || m.relfilenode
      WHEN {toast_by} <> {member_by} OR m.reltoastrelid > m.relfilenode THEN 'r' || {toast_by} END,
    CASE WHEN {wal2json} AND m.oid = c.oid AND (t.listed OR o.schema_is_newer) THEN 's' || mn.xmin
      WHEN NOT {wal2json} AND is_child AND published_by <> ALL (
        SELECT xmin FROM pg_inherits WHERE inhrelid = m.oid) THEN 'c' || published_by END,
    (SELECT string_agg(concat_ws(',', 'a' || i.xmin, CASE
       WHEN 'a' || i.xmin = ANY ({known}) OR 't' || m.oid = ANY ({known}) THEN NULL
       ELSE 'l' || i.xmin || ',m' || m.oid END), ',')
     FROM pg_inherits i WHERE i.inhrelid = m.oid AND m.oid <> c.oid AND NOT i.inhdetachpending
       AND {is_recent}
       AND NOT EXISTS (SELECT FROM pg_attribute a, pg_attribute s WHERE a.attrelid = m.oid
         AND a.attinhcount > 0 AND s.attrelid = m.oid AND s.attnum = -1 AND a.cmin = s.cmin
         AND a.xmin = s.xmin AND i.xmin = s.xmin AND ({wal2json} OR relispartition OR mr IS NULL))
       AND NOT EXISTS (SELECT FROM pg_description d
         WHERE d.objoid = m.oid AND d.xmin = i.xmin AND d.description = {comment}))), ',') AS traces
FROM pg_class m CROSS JOIN LATERAL
  (SELECT xmin, * FROM pg_namespace WHERE oid = m.relnamespace OFFSET 0) mn
LEFT JOIN LATERAL (SELECT xmin, xmax, * FROM pg_publication_rel WHERE prrelid = m.oid OFFSET 0) mr
  ON mr.prpubid = p.oid,
LATERAL (SELECT format('%I.%I', mn.nspname, m.relname) AS name,
  m.oid <> c.oid AND NOT m.relispartition AND NOT p.puballtables AS is_child,
  coalesce(mr.xmin, (SELECT xmin FROM pg_type WHERE oid = m.reltype)) AS published_by) x
WHERE m.oid = ANY ({tree}))";

// The log's history of outbox table `t`, and between which positions each table had its name.
constexpr char kHistory[] = R"((SELECT *, (SELECT json_object_agg(root, span) FROM (
  SELECT root, json_build_object('from', min(lsn), 'until', max(next)) AS span FROM (
    SELECT state ->> 'root' AS root, lsn, lead(lsn, 1, 'FFFFFFFF/0') OVER (ORDER BY e.id) AS next
    FROM outrider_ddl.watched x,
      LATERAL (SELECT outrider_ddl.oldest_needed(x) AS oldest OFFSET 0) o,
      outrider_ddl.log e
    WHERE (x.slot, x.schema_name, x.table_name, x.publication) = ({0}, t.schema_name::text
      COLLATE "default", t.table_name::text COLLATE "default", {1})
      AND e.watched = x.id AND e.id >= oldest) e WHERE root IS NOT NULL GROUP BY 1) r
  WHERE json_array_length(past_members) > 1) AS roots
FROM outrider_ddl.history({0}, t.schema_name, t.table_name, {1}, {2})))";

// OFFSET 0 keeps the planner from merging the parts; the reference to w in the second makes it run
// after the first. A filter or list is compared as it is stored: printing it would lock the table.
// So would its size, which is asked once in a pipeline's life and not of a table that is locked.
// The postmaster survives the crash of a backend, but the statistics do not.
// Only index look-ups are allowed, so that the cost follows the outboxes and not the whole catalog.
constexpr char kLook[] = R"({resume}SET LOCAL search_path = pg_catalog;
SET LOCAL enable_seqscan = off; SET LOCAL enable_hashjoin = off; SET LOCAL enable_mergejoin = off;
SELECT w.lsn, w.snapshot, w.oldest_xid, w.next_xid, w.digest, w.time_ms, {marks}slot.*, f.*,
  ceil(date_part('epoch', clock_timestamp()) * 1000)::int8 AS now_ms,
  CASE WHEN {asks_for_server_run} AND NOT pg_is_in_recovery() THEN
    (SELECT (date_part('epoch', greatest(pg_postmaster_start_time(), stats_reset)) * 1e6)::int8
     FROM pg_stat_archiver) END AS server_run,
  (SELECT CASE WHEN NOT pg_is_in_recovery() AND {is_converted} THEN 1 END {trigger}) AS log
FROM ({position} OFFSET 0) w LEFT JOIN (
  SELECT catalog_xmin, restart_lsn, EXISTS (SELECT FROM pg_replication_slots
    WHERE catalog_xmin IS NOT NULL AND slot_name <> {slot}) AS other_slots
  FROM pg_replication_slots WHERE {asks_for_slot} AND slot_name = {slot} OFFSET 0) slot ON true,
LATERAL (SELECT t.schema_name, t.table_name, t.listed, c.oid, c.relkind, c.relpersistence,
  c.relispartition, concat_ws(' ', c.relowner, ty.typacl) AS owner, ty.xmin AS type_xmin,
  p.oid AS publication, p.xmin AS publication_xmin, p.cmin AS publication_command, p.puballtables,
  p.pubinsert, p.pubviaroot, pr.oid AS member, pr.xmin AS member_xmin, pr.cmin AS member_command,
  pn.oid AS schema_member, pn.xmin AS schema_member_xmin, {filter} IS NOT NULL AS has_filter,
  (SELECT string_agg(attname::text, ', ' ORDER BY attnum) FROM pg_attribute WHERE {list} IS NOT NULL
   AND attrelid = c.oid AND attnum = ANY ({list}::int2[])) AS column_list,
  (SELECT json_agg(json_build_array(attname, atttypid) ORDER BY attnum) FROM pg_attribute
   WHERE NOT t.listed AND attrelid = c.oid AND attnum > 0 AND NOT attisdropped) AS columns,
  concat_ws(',', l.traces, 't' || c.oid, (SELECT 'g' || e.xmin {trigger}), CASE WHEN c.relkind = 'r'
    AND c.relhassubclass THEN CASE WHEN leaves IS NULL THEN 'e' ELSE 'i' END || c.oid END) traces,
  concat_ws(',', c.xmax, ty.xmax, n.xmax, p.xmax, pr.xmax, pn.xmax, l.xmaxes) AS xmaxes,
  (SELECT nspname FROM pg_namespace WHERE oid = k.relnamespace) AS moved_schema,
  k.relname AS moved_table, l.leaves, l.bad_leaf, l.bad_child, l.excepted, l.members, o.*, h.*,
  {suspect_facts}
FROM ({tables}) t LEFT JOIN pg_namespace n ON n.nspname = t.schema_name
LEFT JOIN LATERAL (SELECT xmax, * FROM pg_class
  WHERE relnamespace = n.oid AND relname = t.table_name OFFSET 0) c ON true
LEFT JOIN pg_type ty ON ty.oid = c.reltype LEFT JOIN pg_publication p ON p.pubname = {publication}
LEFT JOIN LATERAL (SELECT xmin, xmax, cmin, * FROM pg_publication_rel
  WHERE prrelid = c.oid OFFSET 0) pr ON pr.prpubid = p.oid
LEFT JOIN {schemas} pn ON pn.pnpubid = p.oid AND pn.pnnspid = c.relnamespace
LEFT JOIN pg_class k ON k.oid = ({known_oids}::oid[])[t.number],
LATERAL (SELECT greatest(ty.cmin::text::int8, max(x.cmin::text::int8)) AS type_command,
    bool_or(x.cmin = ty.cmin) AS written_with_indexes, {created_by} AS created_xmin,
    {moved_by} AS schema_xmin, age(n.xmin) < age({created_by}) AS schema_is_newer
  FROM pg_class x WHERE x.xmin = ty.xmin AND x.oid = ANY (
    c.reltoastrelid || ARRAY(SELECT indexrelid FROM pg_index WHERE indrelid = c.oid))) o,
LATERAL ({members}) l LEFT JOIN LATERAL {history} h ON true
WHERE w.lsn IS NOT NULL ORDER BY t.number, t.schema_name, t.table_name OFFSET 0) f)";

/// The transaction that tied an object of that catalog to its table, or to what `to` selects.
std::string tied_by(const char* catalog, const char* oid, const char* to = "deptype = 'i'") {
  return fmt::format(
      "(SELECT xmin FROM pg_depend WHERE classid = '{}'::regclass AND objid = {} AND {} LIMIT 1)",
      catalog, oid, to);
}

/// `since`: the expression for the snapshot after which the log has no new entries.
std::string position_sql(const CatalogQuestion& question, const char* since) {
  const std::string tables = outbox_tables_sql(question.rule);
  const std::string position = fmt::format(
      kPosition, kNextXidSql,
      question.trusts_log() ? fmt::format("outrider_ddl.version({})", since)
                            : fmt::format(kMembersDigest, table_tree_sql("c.oid"), tables));
  return question.asks_for_marks ? fmt::format(kWithMarks, position, tables) : position;
}

/// A row without a schema stands for the patterns themselves, so a look never comes back empty. The
/// log knows that row, and the matches that are gone, only if the trigger has the same patterns.
std::string tables_sql(const CatalogQuestion& question) {
  static constexpr char kWithLog[] = R"({0}
UNION SELECT schema_name::name, table_name::name, false, {1}
FROM outrider_ddl.watched WHERE slot = {2} AND matched AND {3}
UNION SELECT '', CASE WHEN {3} THEN '' ELSE '?' END, false, {1})";
  const std::string present = outbox_tables_sql(question.rule);
  const std::string slot = quote_literal(question.slot);
  if (!question.rule.has_patterns()) return present;
  if (question.log != TriggerLog::current) return present + " UNION ALL SELECT '', '', false, 0";
  return fmt::format(kWithLog, present, question.rule.names().size() + 1, slot,
                     fmt::format("outrider_ddl.rules() -> {} ->> 'pattern' = {}", slot,
                                 quote_literal(question.rule.regex())));
}

/// Of a 32-bit xid, or of a 64-bit one with its epoch cut off.
std::uint32_t xid_of(std::string_view text) {
  return static_cast<std::uint32_t>(parse_number<std::uint64_t>(text).value_or(0));
}

/// A transaction marks the rows that it changes or deletes with its xid.
bool has_unfinished_mark(std::string_view xmaxes, std::uint32_t oldest_xid) {
  return std::ranges::any_of(split_at(xmaxes, ','), [oldest_xid](std::string_view xmax) {
    return xid_of(xmax) != 0 && !xid_precedes(xid_of(xmax), oldest_xid);
  });
}

Lsn lsn_of(std::string_view text) { return Lsn::parse(text).value_or(Lsn()); }

/// The objects that json_agg() makes of rows; none for NULL.
std::vector<JsonDom> aggregated_rows(std::string_view json) {
  return JsonDom::parse(json).value_or(JsonDom()).elements();
}

std::vector<CatalogMember> take_members(std::string_view json, std::string_view roots = {}) {
  const JsonDom spans = JsonDom::parse(roots).value_or(JsonDom());
  std::vector<CatalogMember> members;
  for (const JsonDom& row : aggregated_rows(json)) {
    const JsonDom span = spans[row["oid"].text()];
    members.push_back({parse_number<std::uint32_t>(row["oid"].text()).value_or(0),
                       {row["schema"].text(), row["name"].text()},
                       parse_number(row["entry"].text()).value_or(0),
                       {lsn_of(span["from"].text()), lsn_of(span["until"].text())}});
  }
  return members;
}

std::vector<RecordedGap> take_gaps(std::string_view json) {
  std::vector<RecordedGap> gaps;
  for (const JsonDom& row : aggregated_rows(json)) {
    gaps.push_back({row["kind"].text(), row["what"].text(), row["omitted"].text(),
                    lsn_of(row["lsn"].text()), xid_of(row["xid"].text())});
  }
  return gaps;
}

CatalogTable take_table(const QueryResult& rows, std::size_t row) {
  const auto flag = [&](std::string_view name) { return rows.text(row, name) == "t"; };
  const auto xid = [&](std::string_view name) { return xid_of(rows.text(row, name)); };
  const auto command = [&](std::string_view name) { return rows.number(row, name).value_or(0); };
  Traces traces = parse_traces(rows.text(row, "traces"));
  std::vector<std::string> attached;
  std::erase_if(traces, [&attached](const std::string& trace) {
    if (trace.starts_with('m')) attached.push_back(trace.substr(1));
    return trace.starts_with('m');
  });
  std::optional<std::vector<std::string>> written;
  if (const std::optional<std::string>& oids = rows.value(row, "written_members")) {
    written.emplace();
    for (const JsonDom& oid : aggregated_rows(*oids)) written->push_back(oid.text());
  }
  return {
      .name = {rows.text(row, "schema_name"), rows.text(row, "table_name")},
      .oid = rows.text(row, "oid"),
      .owner = rows.text(row, "owner"),
      .kind = rows.letter(row, "relkind"),
      .persistence = rows.letter(row, "relpersistence"),
      .is_partition = flag("relispartition"),
      .type_xmin = xid("type_xmin"),
      .type_command = command("type_command"),
      .written_with_indexes = flag("written_with_indexes"),
      .created_xmin = xid("created_xmin"),
      .schema_xmin = xid("schema_xmin"),
      .member_oid = rows.text(row, "member"),
      .member_xmin = xid("member_xmin"),
      .member_command = command("member_command"),
      .schema_member_oid = rows.text(row, "schema_member"),
      .schema_member_xmin = xid("schema_member_xmin"),
      .has_filter = flag("has_filter"),
      .column_list = rows.text(row, "column_list"),
      .leaves = rows.text(row, "leaves"),
      .bad_leaf = rows.text(row, "bad_leaf"),
      .moved_to = {rows.text(row, "moved_schema"), rows.text(row, "moved_table")},
      .bad_child = rows.text(row, "bad_child"),
      .schema_is_newer = flag("schema_is_newer"),
      .columns = rows.text(row, "columns"),
      .traces = std::move(traces),
      .attached = std::move(attached),
      .members = take_members(rows.text(row, "members")),
      .past_members = take_members(rows.text(row, "past_members"), rows.text(row, "roots")),
      .gaps = take_gaps(rows.text(row, "recorded_gaps")),
      .has_new_entries = rows.value(row, "next_bookmark").has_value(),
      .excepted = rows.text(row, "excepted"),
      .written_members = std::move(written),
      .joined_before_inserts = flag("joined_before_inserts"),
  };
}

}  // namespace

std::vector<Column> parse_columns(std::string_view json) {
  std::vector<Column> columns;
  for (const JsonDom& pair : aggregated_rows(json)) {
    const std::vector<JsonDom> parts = pair.elements();
    columns.push_back(
        {parts.at(0).text(), parse_number<std::uint32_t>(parts.at(1).text()).value_or(0)});
  }
  return columns;
}

std::string catalog_statement(const CatalogQuestion& question, std::string_view after_commit) {
  using fmt::arg;
  const std::optional<CatalogCheckpoint>& last = question.checkpoint;
  const bool since_15 = question.version_num >= 150000;  // It has filters, lists and schemas.
  const bool reads_log = question.log != TriggerLog::none;
  const std::string slot = quote_literal(question.slot);
  const std::string publication = quote_literal(question.publication);
  const std::string known = quote_literal("{" + (last ? join(last->traces, ",") : "") + "}");
  const std::string tree = table_tree_sql("c.oid");
  const char* schemas = since_15 ? "pg_publication_namespace"
                                 : "(SELECT oid, xmin, xmax, oid AS pnpubid, oid AS pnnspid FROM "
                                   "pg_publication WHERE false)";
  const std::string oldest = last ? fmt::format("'{}'::xid", last->xid)
                                  : "coalesce(slot.catalog_xmin, xid(w.oldest_xid))";
  const std::string members = fmt::format(
      kMembers, arg("child_filter", since_15 ? "mr.prqual" : "NULL"), arg("schemas", schemas),
      arg("toast_by", tied_by("pg_class", "m.reltoastrelid")),
      arg("member_by", tied_by("pg_type", "m.reltype")), arg("wal2json", question.wal2json),
      arg("known", known), arg("tree", tree), arg("comment", quote_literal(kAttachedEmptyComment)),
      arg("is_recent", written_since_sql("i.xmin", oldest)));
  const std::string from =
      question.flushed.is_valid() ? std::to_string(question.flushed.to_wire()) : "";
  const std::string history =
      !reads_log ? "(SELECT NULL AS recorded_since, NULL AS next_bookmark, NULL AS past_members, "
                   "NULL AS recorded_gaps, NULL AS roots)"
                 : fmt::format(kHistory, slot, publication,
                               quote_literal(last ? last->bookmark : from));
  const std::string resume = fmt::format(
      "BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL synchronous_commit = off; DO {}; COMMIT; {}",
      quote_literal("BEGIN PERFORM outrider_ddl.resume(" + slot +
                    "); EXCEPTION WHEN OTHERS OR query_canceled THEN NULL; END"),
      after_commit);
  return fmt::format(
      kLook, arg("resume", reads_log && question.resume_log ? resume : ""), arg("slot", slot),
      arg("position", position_sql(question, "s")), arg("asks_for_slot", question.asks_for_slot),
      arg("marks", question.asks_for_marks ? "w.marks, w.may_have_children, " : ""),
      arg("asks_for_server_run", question.asks_for_server_run),
      arg("trigger", kEventTriggerRow), arg("is_converted", kEventTriggerIsConverted),
      arg("filter", since_15 ? "pr.prqual" : "NULL"), arg("list", since_15 ? "pr.prattrs" : "NULL"),
      arg("tree", tree),
      arg("tables", tables_sql(question)), arg("publication", publication), arg("schemas", schemas),
      arg("known_oids", array_literal(question.known_oids)), arg("history", history),
      arg("created_by", tied_by("pg_type", "c.reltype")), arg("members", members),
      arg("suspect_facts", suspect_facts_sql(question)),
      arg("moved_by", tied_by("pg_class", "c.oid", "refclassid = 'pg_namespace'::regclass")));
}

std::string catalog_probe(const CatalogQuestion& question) {
  return position_sql(question, "since");
}

CatalogFacts take_probe(const QueryResult& rows) {
  CatalogFacts facts;
  facts.snapshot = rows.text(0, "snapshot");
  facts.digest = rows.text(0, "digest");
  facts.lsn = lsn_of(rows.text(0, "lsn"));
  facts.time_ms = rows.number(0, "time_ms").value_or(0);
  facts.oldest_xid = xid_of(rows.text(0, "oldest_xid"));
  facts.vouches_for_filter = std::ranges::count(rows.columns, "marks") > 0 &&
                             !rows.is_true(0, "may_have_children") &&
                             !has_unfinished_mark(rows.text(0, "marks"), facts.oldest_xid);
  return facts;
}

CatalogFacts take_catalog(const QueryResult& rows) {
  CatalogFacts facts = take_probe(rows);
  const auto flag = [&](std::string_view name) { return rows.text(0, name) == "t"; };
  facts.log = static_cast<TriggerLog>(rows.number(0, "log").value_or(0));
  facts.next_xid = xid_of(rows.text(0, "next_xid"));
  facts.now_ms = rows.number(0, "now_ms").value_or(0);
  facts.slot_catalog_xmin = parse_number<std::uint32_t>(rows.text(0, "catalog_xmin"));
  facts.slot_restart_lsn = lsn_of(rows.text(0, "restart_lsn"));
  facts.server_run = rows.text(0, "server_run");
  facts.other_slots = flag("other_slots");
  facts.publication = {rows.text(0, "publication"),
                       xid_of(rows.text(0, "publication_xmin")),
                       rows.number(0, "publication_command").value_or(0),
                       flag("puballtables"),
                       flag("pubinsert"),
                       flag("pubviaroot")};
  CatalogCheckpoint& checkpoint = facts.checkpoint;
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    const CatalogTable& table = (rows.text(row, "listed") == "t" ? facts.tables : facts.matches)
                                    .emplace_back(take_table(rows, row));
    if (has_unfinished_mark(rows.text(row, "xmaxes"), facts.oldest_xid)) facts.settled = false;
    checkpoint.traces.insert(table.traces.begin(), table.traces.end());
    const std::optional<Lsn> since = Lsn::parse(rows.text(row, "recorded_since"));
    const bool all_recorded = since && (row == 0 || checkpoint.recorded_since.is_valid());
    checkpoint.recorded_since = all_recorded ? std::max(checkpoint.recorded_since, *since) : Lsn();
    checkpoint.bookmark = rows.value(row, "next_bookmark").value_or(checkpoint.bookmark);
  }
  return facts;
}

}  // namespace outrider
