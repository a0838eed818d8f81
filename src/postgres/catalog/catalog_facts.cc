#include "postgres/catalog/catalog_facts.h"

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <string_view>

#include "outrider/base/json.h"
#include "outrider/base/parse_number.h"
#include "postgres/client/sql_text.h"
#include "postgres/schema/event_trigger.h"

namespace outrider {
namespace {

/// The first number that is no special transaction (server source: transam.h).
constexpr std::uint32_t kFirstNormalXid = 3;

/// Of a 32-bit xid, or of a 64-bit one with its epoch cut off.
std::uint32_t xid_of(std::string_view text) {
  std::uint64_t value = 0;
  std::from_chars(text.data(), text.data() + text.size(), value);
  return static_cast<std::uint32_t>(value);
}

/// Is one of these transactions, which have marked a row they change or delete, not yet over?
bool any_unfinished(std::string_view xmaxes, std::uint32_t oldest_xid) {
  while (!xmaxes.empty()) {
    const std::size_t comma = xmaxes.find(',');
    const std::uint32_t xmax = xid_of(xmaxes.substr(0, comma));
    if (xmax != 0 && !xid_precedes(xmax, oldest_xid)) {
      return true;
    }
    xmaxes = comma == std::string_view::npos ? std::string_view() : xmaxes.substr(comma + 1);
  }
  return false;
}

std::string tables_values(const CatalogQuestion& question) {
  std::vector<std::string> items;
  for (std::size_t i = 0; i < question.tables.size(); ++i) {
    const QualifiedName& name = question.tables[i];
    std::string oid = i < question.known_oids.size() ? question.known_oids[i] : std::string();
    if (oid.empty()) {
      oid = "0";
    }
    items.push_back("(" + std::to_string(i) + ", " + quote_literal(name.schema) + ", " +
                    quote_literal(name.table) + ", " + oid + "::pg_catalog.oid)");
  }
  return join(items, ", ");
}

/// The objects that json_agg() makes of rows; none for NULL.
std::vector<JsonDom> aggregated_rows(std::string_view json) {
  return JsonDom::parse(json).value_or(JsonDom()).elements();
}

std::vector<CatalogMember> take_members(std::string_view json) {
  std::vector<CatalogMember> members;
  for (const JsonDom& row : aggregated_rows(json)) {
    members.push_back({parse_number<std::uint32_t>(row["oid"].text()).value_or(0),
                       {row["schema"].text(), row["name"].text()},
                       parse_number(row["entry"].text()).value_or(0)});
  }
  return members;
}

std::vector<RecordedGap> take_gaps(std::string_view json) {
  std::vector<RecordedGap> gaps;
  for (const JsonDom& row : aggregated_rows(json)) {
    gaps.push_back({row["kind"].text(), row["what"].text(), row["omitted"].text(),
                    Lsn::parse(row["lsn"].text()).value_or(Lsn()), xid_of(row["xid"].text())});
  }
  return gaps;
}

std::string trace_sql(TraceKind kind, const std::string& number, const std::string& condition) {
  return "CASE WHEN " + condition + " THEN '" + static_cast<char>(kind) + "' || " + number + " END";
}

std::string slot_column_sql(const std::string& column, const std::string& slot) {
  return "(SELECT " + column +
         " FROM pg_catalog.pg_replication_slots WHERE slot_name = " + quote_literal(slot) + ")";
}

/// The transaction that tied an object of that catalog to its table, or to what `to` selects.
std::string tied_by_sql(const std::string& catalog, const std::string& oid,
                        const std::string& to = "d.deptype = 'i'") {
  return "(SELECT d.xmin FROM pg_catalog.pg_depend d WHERE d.classid = 'pg_catalog." + catalog +
         "'::pg_catalog.regclass AND d.objid = " + oid + " AND " + to + " LIMIT 1)";
}

/// One row `o` about how the row type `ty` of outbox table `c` was last written.
std::string origin_join() {
  return "LEFT JOIN LATERAL (SELECT greatest(ty.cmin::text::int8, "
         "pg_catalog.max(x.cmin::text::int8)) AS type_command, "
         "pg_catalog.bool_or(x.cmin = ty.cmin) AS written_with_indexes, " +
         tied_by_sql("pg_type", "c.reltype") + " AS created_xmin, " +
         tied_by_sql("pg_class", "c.oid",
                     "d.refclassid = 'pg_catalog.pg_namespace'::pg_catalog.regclass") +
         " AS schema_xmin FROM pg_catalog.pg_class x WHERE x.xmin = ty.xmin AND x.oid = ANY "
         "(c.reltoastrelid || ARRAY(SELECT indexrelid FROM pg_catalog.pg_index "
         "WHERE indrelid = c.oid))) o ON true ";
}

// ALTER TABLE's rewrite gives a table another TOAST table; TRUNCATE, VACUUM FULL and CLUSTER keep
// it. The second test finds a rewrite in the transaction that created the table.
std::string rewrite_traces() {
  const std::string toast_by = tied_by_sql("pg_class", "lc.reltoastrelid");
  const std::string new_file = "lc.relkind = 'r' AND lc.relfilenode <> lc.oid AND ";
  return trace_sql(TraceKind::rewrite, toast_by,
                   new_file + "(" + toast_by + " <> " + tied_by_sql("pg_type", "lc.reltype") +
                       " OR lc.reltoastrelid > lc.relfilenode)") +
         ", " + trace_sql(TraceKind::file, "lc.relfilenode", new_file + "lc.reltoastrelid = 0");
}

// Rows that a table had when it was attached never reach the stream, and their xids do not tell
// them from later ones: a subtransaction's xid is above that of the transaction that attaches.
// The same holds for a child until ALTER PUBLICATION lists it. Only a table that inherits from
// birth has a column that is as old as its system columns.
std::string attach_traces(const CatalogQuestion& question) {
  std::string oldest = "pg_catalog.xid(w.oldest_xid)";
  std::vector<std::string> known;
  if (question.checkpoint) {
    oldest = "'" + std::to_string(question.checkpoint->xid) + "'::pg_catalog.xid";
    for (const std::string& trace : question.checkpoint->traces) {
      known.push_back(quote_literal(trace));
    }
  } else if (!question.slot.empty()) {
    oldest = "coalesce(" + slot_column_sql("catalog_xmin", question.slot) + ", " + oldest + ")";
  }
  const std::string attached = trace_sql(TraceKind::attached, "i.xmin", "true");
  // The rows of a former outbox table were relayed.
  const std::string is_new = "NOT ARRAY[" + attached + ", " +
                             trace_sql(TraceKind::table, "lc.oid", "true") + "] && ARRAY[" +
                             join(known, ", ") + "]::text[]";
  // The size waits for a lock on the table, so it is asked once, and not while the event trigger
  // records it.
  const bool recorded = question.checkpoint && question.checkpoint->recorded_since.is_valid();
  const std::string has_rows =
      recorded ? is_new
               : "CASE WHEN " + is_new + " THEN EXISTS (SELECT FROM pg_catalog.unnest(" +
                     table_tree_sql("lc.oid") + ") m WHERE pg_catalog.pg_relation_size(m) > 0) END";
  const std::string published_at_birth =
      question.wal2json ? "" : " AND (lc.relispartition OR lr.oid IS NULL)";
  return "(SELECT pg_catalog.string_agg(pg_catalog.concat_ws(',', " + attached + ", " +
         trace_sql(TraceKind::loaded, "i.xmin", has_rows) +
         "), ',') FROM pg_catalog.pg_inherits i WHERE i.inhrelid = lc.oid AND lc.oid <> c.oid "
         "AND NOT i.inhdetachpending AND pg_catalog.age(i.xmin) BETWEEN 0 AND pg_catalog.age(" +
         oldest +
         ") AND NOT EXISTS (SELECT FROM pg_catalog.pg_attribute a, pg_catalog.pg_attribute s "
         "WHERE a.attrelid = lc.oid AND a.attinhcount > 0 AND s.attrelid = lc.oid AND "
         "s.attnum = -1 AND a.xmin = s.xmin AND a.cmin = s.cmin AND i.xmin = s.xmin" +
         published_at_birth +
         ") AND NOT EXISTS (SELECT FROM pg_catalog.pg_description d WHERE d.objoid = lc.oid AND "
         "d.xmin = i.xmin AND d.description = " +
         quote_literal(kAttachedEmptyComment) + "))";
}

/// One row `l` about the members `lc` of outbox table `c`.
std::string members_join(const CatalogQuestion& question) {
  const bool since_15 = question.version_num >= 150000;
  const std::string name =
      "pg_catalog.quote_ident(ln.nspname) || '.' || pg_catalog.quote_ident(lc.relname)";
  const std::string child = "lc.oid <> c.oid AND NOT lc.relispartition AND NOT p.puballtables";
  const std::string unpublished =
      since_15 ? "(lr.oid IS NULL OR lr.prqual IS NOT NULL) AND NOT EXISTS (SELECT FROM "
                 "pg_catalog.pg_publication_namespace WHERE pnpubid = p.oid AND pnnspid = ln.oid)"
               : "lr.oid IS NULL";
  const std::string published_by =
      "coalesce(lr.xmin, (SELECT xmin FROM pg_catalog.pg_type WHERE oid = lc.reltype))";
  const std::string of_plugin =
      question.wal2json
          ? trace_sql(TraceKind::schema, "ln.xmin", "lc.oid = c.oid")
          : trace_sql(TraceKind::late_child, published_by,
                      child + " AND " + published_by +
                          " <> ALL (SELECT xmin FROM pg_catalog.pg_inherits WHERE inhrelid = "
                          "lc.oid)");
  return "LEFT JOIN LATERAL (SELECT pg_catalog.count(*) - 1 || ' (' || pg_catalog.left("
         "pg_catalog.md5(pg_catalog.string_agg(lc.oid::text, ',' ORDER BY lc.oid) "
         "FILTER (WHERE lc.oid <> c.oid)), 8) || ')' AS leaves, pg_catalog.min(" +
         name +
         ") FILTER (WHERE lc.oid <> c.oid AND (lc.relkind = 'f' OR lc.relpersistence <> 'p')) "
         "AS bad_leaf, pg_catalog.min(" +
         name + ") FILTER (WHERE " + child + " AND " + unpublished +
         ") AS bad_child, pg_catalog.json_agg(pg_catalog.json_build_object('oid', lc.oid, "
         "'schema', ln.nspname, 'name', lc.relname)) AS members, "
         "pg_catalog.string_agg(DISTINCT lr.xmax::text, ',') AS xmaxes, "
         "pg_catalog.string_agg(DISTINCT pg_catalog.concat_ws(',', " +
         rewrite_traces() + ", " + attach_traces(question) + ", " + of_plugin +
         "), ',') AS traces FROM pg_catalog.pg_class lc "
         "JOIN pg_catalog.pg_namespace ln ON ln.oid = lc.relnamespace "
         "LEFT JOIN pg_catalog.pg_publication_rel lr ON lr.prpubid = p.oid AND lr.prrelid = lc.oid "
         "WHERE lc.oid = ANY (" +
         table_tree_sql("c.oid") + ")) l ON true ";
}

/// One row `h` from the event trigger's log.
std::string history_join(const CatalogQuestion& question) {
  if (question.log_of_slot.empty()) {
    return "CROSS JOIN (SELECT NULL AS recorded_since, NULL AS next_bookmark, "
           "NULL AS past_members, NULL AS recorded_gaps) h ";
  }
  return "LEFT JOIN LATERAL outrider_ddl.history(" + quote_literal(question.log_of_slot) +
         ", t.schema_name, t.table_name, " + quote_literal(question.publication) + ", " +
         quote_literal(question.checkpoint ? question.checkpoint->bookmark : "") + ") h ON true ";
}

std::string traces_column() {
  const std::string parent = "c.relkind = 'r' AND c.relhassubclass AND l.leaves IS ";
  return "pg_catalog.concat_ws(',', l.traces, " + trace_sql(TraceKind::table, "c.oid", "true") +
         ", " + trace_sql(TraceKind::children, "c.oid", parent + "NOT NULL") + ", " +
         trace_sql(TraceKind::children_gone, "c.oid", parent + "NULL") + ", (SELECT " +
         trace_sql(TraceKind::trigger, "e.xmin", "true") + " " + kEventTriggerRow +
         ")) AS traces, ";
}

// Estimates for recursive queries can be high enough to start the JIT compiler.
std::string before_look(const CatalogQuestion& question) {
  std::string sql = "SET LOCAL jit = off; ";
  if (question.resume_log && !question.log_of_slot.empty()) {
    sql = "BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL synchronous_commit = off; DO " +
          quote_literal("BEGIN PERFORM outrider_ddl.resume(" + quote_literal(question.log_of_slot) +
                        "); EXCEPTION WHEN OTHERS OR query_canceled THEN NULL; END") +
          "; COMMIT; " + sql;
  }
  return sql;
}

CatalogCheckpoint take_checkpoint(const QueryResult& rows) {
  CatalogCheckpoint checkpoint;
  bool all_recorded = true;
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    checkpoint.traces.merge(parse_traces(rows.text(row, "traces")));
    const std::optional<Lsn> since = Lsn::parse(rows.text(row, "recorded_since"));
    all_recorded = all_recorded && since;
    checkpoint.recorded_since = all_recorded ? std::max(checkpoint.recorded_since, *since) : Lsn();
    checkpoint.bookmark = rows.value(row, "next_bookmark").value_or(checkpoint.bookmark);
  }
  return checkpoint;
}

// Filters, column lists and schemas as members came with 15.
std::string facts_columns(int version_num) {
  const bool since_15 = version_num >= 150000;
  return std::string(
             "SELECT t.schema_name, t.table_name, c.oid, "
             "pg_catalog.concat_ws(' ', c.relowner, ty.typacl) AS owner, c.relkind, "
             "c.relpersistence, "
             "c.relispartition, ty.xmin AS type_xmin, p.oid AS publication, "
             "p.xmin AS publication_xmin, p.puballtables, p.pubinsert, p.pubviaroot, "
             "pr.oid AS member, pr.xmin AS member_xmin, pr.cmin AS member_command, "
             "p.cmin AS publication_command, o.*, ") +
         (since_15 ? "pn.oid AS schema_member, pn.xmin AS schema_member_xmin, "
                     "pr.prqual IS NOT NULL AS has_filter, "
                     "(SELECT pg_catalog.string_agg(a.attname::text, ', ' ORDER BY a.attnum)"
                     " FROM pg_catalog.pg_attribute a WHERE a.attrelid = c.oid"
                     " AND a.attnum = ANY (pr.prattrs::pg_catalog.int2[])) AS column_list, "
                   : "NULL AS schema_member, NULL AS schema_member_xmin, "
                     "false AS has_filter, NULL AS column_list, ") +
         traces_column() +
         "l.leaves, l.bad_leaf, l.bad_child, l.members, h.*, "
         "kn.nspname AS moved_schema, k.relname AS moved_table, "
         "pg_catalog.concat_ws(',', c.xmax, ty.xmax, n.xmax, p.xmax, pr.xmax, l.xmaxes" +
         (since_15 ? ", pn.xmax" : "") + ") AS xmaxes ";
}

}  // namespace

bool xid_precedes(std::uint32_t a, std::uint32_t b) {
  if (a < kFirstNormalXid || b < kFirstNormalXid) {
    return a < b;
  }
  return static_cast<std::int32_t>(a - b) < 0;
}

// OFFSET 0 keeps the planner from merging the parts; the reference to w in the second makes it run
// after the first. A filter or list is compared as it is stored: printing it would lock the table.
std::string catalog_statement(const CatalogQuestion& question) {
  const bool since_15 = question.version_num >= 150000;
  std::string slot = "NULL AS catalog_xmin, NULL AS restart_lsn, false AS other_slots";
  if (!question.slot.empty()) {
    slot = slot_column_sql("catalog_xmin", question.slot) + " AS catalog_xmin, " +
           slot_column_sql("restart_lsn", question.slot) +
           " AS restart_lsn, EXISTS (SELECT FROM pg_catalog.pg_replication_slots "
           "WHERE catalog_xmin IS NOT NULL AND slot_name <> " +
           quote_literal(question.slot) + ") AS other_slots";
  }
  return before_look(question) + "SELECT w.lsn, w.oldest_xid, w.next_xid, " + slot +
         ", f.* FROM (SELECT CASE WHEN pg_catalog.pg_is_in_recovery()"
         " THEN pg_catalog.pg_last_wal_replay_lsn()"
         " ELSE pg_catalog.pg_current_wal_insert_lsn() END AS lsn, "
         "pg_catalog.pg_snapshot_xmin(s) AS oldest_xid, " +
         kNextXidSql +
         " AS next_xid "
         "FROM pg_catalog.pg_current_snapshot() s OFFSET 0) w CROSS JOIN LATERAL (" +
         facts_columns(question.version_num) + "FROM (VALUES " + tables_values(question) +
         ") AS t(number, schema_name, table_name, known_oid) "
         "LEFT JOIN pg_catalog.pg_namespace n ON n.nspname = t.schema_name "
         "LEFT JOIN pg_catalog.pg_class c ON c.relnamespace = n.oid AND c.relname = t.table_name "
         "LEFT JOIN pg_catalog.pg_type ty ON ty.oid = c.reltype "
         "LEFT JOIN pg_catalog.pg_publication p ON p.pubname = " +
         quote_literal(question.publication) +
         " LEFT JOIN pg_catalog.pg_publication_rel pr ON pr.prpubid = p.oid AND pr.prrelid = c.oid "
         "LEFT JOIN pg_catalog.pg_class k ON k.oid = t.known_oid "
         "LEFT JOIN pg_catalog.pg_namespace kn ON kn.oid = k.relnamespace " +
         (since_15 ? "LEFT JOIN pg_catalog.pg_publication_namespace pn ON pn.pnpubid = p.oid"
                     " AND pn.pnnspid = c.relnamespace "
                   : "") +
         origin_join() + members_join(question) + history_join(question) +
         "WHERE w.lsn IS NOT NULL ORDER BY t.number OFFSET 0) f";
}

std::string catalog_probe(const std::vector<QualifiedName>& tables, bool with_log) {
  CatalogQuestion question;
  question.tables = tables;
  return std::string("SELECT pg_catalog.pg_current_snapshot() AS snapshot, pg_catalog.concat(") +
         (with_log ? "(SELECT pg_catalog.sum(id) FROM outrider_ddl.log), ' ', " : "") +
         "pg_catalog.sum((SELECT pg_catalog.sum(pg_catalog.hashtextextended("
         "pg_catalog.concat_ws(' ', m.oid, m.xmin, (SELECT xmin FROM pg_catalog.pg_namespace "
         "WHERE oid = m.relnamespace)), 0)) FROM pg_catalog.pg_class m WHERE m.oid = ANY (" +
         table_tree_sql("c.oid") + ")))) AS digest FROM (VALUES " + tables_values(question) +
         ") AS t(number, schema_name, table_name) "
         "JOIN pg_catalog.pg_namespace n ON n.nspname = t.schema_name "
         "JOIN pg_catalog.pg_class c ON c.relnamespace = n.oid AND c.relname = t.table_name";
}

CatalogFacts take_catalog(const QueryResult& rows) {
  CatalogFacts facts;
  facts.checkpoint = take_checkpoint(rows);
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    const auto flag = [&](std::string_view name) { return rows.text(row, name) == "t"; };
    const auto xid = [&](std::string_view name) { return xid_of(rows.text(row, name)); };
    const auto command = [&](std::string_view name) { return rows.number(row, name).value_or(0); };
    facts.lsn = Lsn::parse(rows.text(row, "lsn")).value_or(Lsn());
    facts.oldest_xid = xid("oldest_xid");
    facts.next_xid = xid("next_xid");
    if (rows.value(row, "catalog_xmin")) {
      facts.slot_catalog_xmin = xid("catalog_xmin");
    }
    facts.slot_restart_lsn = Lsn::parse(rows.text(row, "restart_lsn")).value_or(Lsn());
    facts.other_slots = flag("other_slots");
    facts.settled = facts.settled && !any_unfinished(rows.text(row, "xmaxes"), facts.oldest_xid);
    facts.publication = CatalogPublication{
        .oid = rows.text(row, "publication"),
        .xmin = xid("publication_xmin"),
        .command = command("publication_command"),
        .all_tables = flag("puballtables"),
        .publishes_insert = flag("pubinsert"),
        .via_root = flag("pubviaroot"),
    };
    facts.tables.push_back(CatalogTable{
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
        .members = take_members(rows.text(row, "members")),
        .past_members = take_members(rows.text(row, "past_members")),
        .gaps = take_gaps(rows.text(row, "recorded_gaps")),
    });
  }
  return facts;
}

}  // namespace outrider
