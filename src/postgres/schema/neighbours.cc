#include "postgres/schema/neighbours.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/identifier_limit.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/preflight/outbox_tables.h"

namespace outrider {
namespace {

constexpr int kSchemaPublicationsSince = 150'000;

constexpr char kDatabaseOwnerSql[] =
    R"(SELECT d.datname,
  pg_get_userbyid(d.datdba) AS owner,
  pg_has_role(d.datdba, current_user, 'USAGE')
    OR EXISTS (
      SELECT FROM pg_roles r
      WHERE r.rolname = 'pg_read_all_data'
        AND pg_has_role(d.datdba, r.oid, 'USAGE')) AS reads_new,
  EXISTS (SELECT FROM pg_event_trigger WHERE starts_with(evtname, 'outrider_ddl')) AS trigger
FROM pg_database d
WHERE d.datname = current_database())";

/// A publication's settings. A publication FOR TABLES IN SCHEMA has one such entry per schema.
struct PublicationRule {
  std::string oid;
  std::string name;
  std::string schema;
  bool all_tables = false;
  bool via_root = false;
  bool updates = false;
  bool deletes = false;
  bool may_have_subscribers = false;

  bool takes_in(const std::string& other) const { return all_tables || schema == other; }
};

/// A table or sequence that belongs to Outrider or to an outbox, including partitions and children.
struct OwnRelation {
  QualifiedName name;
  std::string root_schema;  ///< The root table's schema for a partition; else the table's own.
  std::string columns;
  char kind = 'r';
  bool is_partition = false;
  bool logged = true;
  bool has_identity = true;
  /// The OIDs of the publications that list this table, with a space before and after each.
  std::string listed_in = {};
};

// PostgreSQL does not record which publications a slot reads, so each is assumed to have
// subscribers. For the relay's own publication, that is assumed only if another pgoutput slot
// exists.
std::string publication_rules_sql(int version_num, const SourceConfig& source) {
  const char* schemas = version_num >= kSchemaPublicationsSince
                            ? "pg_publication_namespace"
                            : "(SELECT 0::oid AS pnpubid, 0::oid AS pnnspid)";
  return fmt::format(
      R"(SELECT p.oid, p.pubname, n.nspname, p.puballtables, p.pubupdate, p.pubdelete,
  (to_jsonb(p) ->> 'pubviaroot')::boolean AS via_root,
  p.pubname <> {publication}
    OR EXISTS (
      SELECT FROM pg_replication_slots
      WHERE database = current_database()
        AND plugin = 'pgoutput'
        AND NOT temporary
        AND slot_name <> {slot}) AS shared
FROM pg_publication p
LEFT JOIN {schemas} s ON s.pnpubid = p.oid
LEFT JOIN pg_namespace n ON n.oid = s.pnnspid
ORDER BY p.pubname)",
      fmt::arg("publication", quote_literal(source.publication)),
      fmt::arg("slot", quote_literal(source.slot)), fmt::arg("schemas", schemas));
}

std::string own_relations_sql(const std::vector<QualifiedName>& outboxes) {
  std::string names = "('', '')";
  for (const QualifiedName& table : outboxes) {
    names += fmt::format(", ({}, {})", quote_literal(table.schema), quote_literal(table.table));
  }
  return fmt::format(
      R"(WITH RECURSIVE tables(relid, root) AS (
  SELECT c.oid, c.oid
  FROM pg_class c
  JOIN pg_namespace n ON n.oid = c.relnamespace
  WHERE c.relkind IN ('r', 'p', 'S')
    AND (
      n.nspname IN ('outrider', 'outrider_ddl')
      OR (n.nspname::text, c.relname::text) IN (VALUES {names}))
  UNION
  SELECT i.inhrelid, t.root
  FROM pg_inherits i
  JOIN tables t ON i.inhparent = t.relid),
ours AS (
  TABLE tables
  UNION
  SELECT d.objid, d.objid
  FROM tables t
  JOIN pg_depend d
    ON d.refclassid = 'pg_class'::regclass AND d.refobjid = t.relid AND d.classid = d.refclassid
  JOIN pg_class s ON s.oid = d.objid AND s.relkind = 'S')
SELECT n.nspname, c.relname, c.relkind, c.relispartition, c.relpersistence,
  (SELECT rn.nspname
   FROM pg_class r
   JOIN pg_namespace rn ON rn.oid = r.relnamespace
   WHERE r.oid = t.top) AS root_schema,
  concat_ws(
    ', ',
    (SELECT string_agg(
       quote_ident(attname) || ' ' || format_type(atttypid, atttypmod), ', ' ORDER BY attnum)
     FROM pg_attribute
     WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped),
    (SELECT pg_get_constraintdef(k.oid)
     FROM pg_constraint k
     WHERE k.conrelid = c.oid AND k.contype = 'p')) AS columns,
  c.relreplident = 'f'
    OR EXISTS (
      SELECT FROM pg_index x
      WHERE x.indrelid = c.oid
        AND x.indimmediate
        AND CASE c.relreplident
          WHEN 'd' THEN x.indisprimary
          WHEN 'i' THEN x.indisreplident
        END) AS has_identity,
  (SELECT string_agg(' ' || prpubid || ' ', '')
   FROM pg_publication_rel
   WHERE prrelid IN (c.oid, t.top)) AS listed_in,
  has_schema_privilege(d.datdba, n.oid, 'USAGE')
    AND has_table_privilege(d.datdba, c.oid, 'SELECT') AS readable
FROM ours o
JOIN pg_class c ON c.oid = o.relid
JOIN pg_namespace n ON n.oid = c.relnamespace
JOIN pg_database d ON d.datname = current_database(),
  LATERAL (SELECT CASE WHEN c.relispartition THEN o.root ELSE c.oid END) t(top)
ORDER BY 1, 2)",
      fmt::arg("names", names));
}

std::vector<PublicationRule> take_publication_rules(const QueryResult& rows) {
  std::vector<PublicationRule> rules;
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    const auto is = [&](const char* column) { return rows.is_true(row, column); };
    rules.push_back({rows.text(row, "oid"), rows.text(row, "pubname"), rows.text(row, "nspname"),
                     is("puballtables"), is("via_root"), is("pubupdate"), is("pubdelete"),
                     is("shared")});
  }
  return rules;
}

OwnRelation take_own_relation(const QueryResult& rows, std::size_t row) {
  return {{rows.text(row, "nspname"), rows.text(row, "relname")},
          rows.text(row, "root_schema"),
          rows.text(row, "columns"),
          rows.letter(row, "relkind"),
          rows.is_true(row, "relispartition"),
          rows.letter(row, "relpersistence") == 'p',
          rows.is_true(row, "has_identity"),
          rows.text(row, "listed_in")};
}

void append_once(std::vector<std::string>& list, std::string item) {
  if (std::ranges::find(list, item) == list.end()) list.push_back(std::move(item));
}

void note_subscribers(const OwnRelation& table, const PublicationRule& rule, Neighbours& out) {
  const bool by_root = rule.takes_in(table.root_schema);
  if (!rule.may_have_subscribers || !(by_root || rule.takes_in(table.name.schema))) return;
  if (table.is_partition && by_root && rule.via_root) return;
  append_once(out.publications, rule.name);
  if (table.kind == 'p' && !rule.via_root) {
    out.publishes_partitions = true;
    return;
  }
  if (table.name.schema != "public") {
    append_once(out.subscriber_sql,
                "CREATE SCHEMA IF NOT EXISTS " + quote_identifier(table.name.schema));
  }
  append_once(out.subscriber_sql, fmt::format("CREATE TABLE IF NOT EXISTS {} ({})",
                                              quote_table_name(table.name), table.columns));
}

/// Returns whether this publication makes the relay's UPDATE or DELETE fail for lack of a replica
/// identity.
bool needs_replica_identity(const OwnRelation& table, const PublicationRule& rule,
                            const PipelineConfig& pipeline) {
  const bool polls = pipeline.source.mode == SourceMode::polling;
  const bool deletes = pipeline.cleanup.retention_ms > 0 ||
                       (polls && pipeline.source.polling.on_success == OnPublished::remove);
  const bool listed = table.listed_in.find(" " + rule.oid + " ") != std::string::npos;
  // A publication of all tables lists only those that it leaves out (PostgreSQL 19).
  if (rule.all_tables && listed) return false;
  const bool published =
      rule.takes_in(table.name.schema) || rule.takes_in(table.root_schema) || listed;
  return table.kind == 'r' && !table.has_identity && published &&
         ((polls && rule.updates) || (deletes && rule.deletes));
}

void note_publications(const OwnRelation& table, const std::vector<PublicationRule>& rules,
                       const PipelineConfig& pipeline, Neighbours& out) {
  if (!table.logged || (table.kind != 'r' && table.kind != 'p')) return;
  for (const PublicationRule& rule : rules) note_subscribers(table, rule, out);
  const auto refusing = std::ranges::find_if(rules, [&](const PublicationRule& rule) {
    return needs_replica_identity(table, rule, pipeline);
  });
  if (refusing != rules.end()) out.without_identity.push_back({table.name, refusing->name});
}

void note_unreadable(const NewTable& table, Neighbours& out) {
  out.unreadable_new.push_back(table.name);
  out.unreadable_partitions = out.unreadable_partitions || table.partitioned;
  // List the identity column's sequence as unreadable too, unless <table>_<column>_seq exceeds the
  // identifier limit: the server would then choose a shorter name than the one built here.
  std::string sequence = fmt::format("{}_{}_seq", table.name.table, table.identity_column);
  if (!table.identity_column.empty() && sequence.size() <= kIdentifierBytesMax) {
    out.unreadable_new.push_back({table.name.schema, std::move(sequence)});
  }
}

std::string in_quotes(const std::string& name) { return "\"" + name + "\""; }

/// Returns the pg_dump flags that exclude `relations`. They take patterns, so names need double
/// quotes.
std::string dump_exclusions(const std::vector<QualifiedName>& relations) {
  const auto pattern = [](const std::string& name) {
    return is_alnum_or(name, "_") ? quote_identifier(name) : quote_always(name);
  };
  std::vector<std::string> flags;
  for (const QualifiedName& each : relations) {
    append_once(flags, each.schema == "outrider"
                           ? "-N outrider"
                           : "-T " + shell_word(pattern(each.schema) + "." + pattern(each.table)));
  }
  return join(flags, " ");
}

}  // namespace

Result<Neighbours> survey_neighbours(const RunStatement& query, int version_num,
                                     const PipelineConfig& pipeline,
                                     const std::vector<InitStatement>& planned) {
  OUTRIDER_TRY(const TableRule rule, TableRule::create(pipeline.outbox));
  std::vector<QualifiedName> outboxes = rule.names();
  if (rule.has_patterns()) {
    OUTRIDER_TRY(const QueryResult found, query(outbox_tables_sql(rule)));
    outboxes = take_outbox_tables(found);
  }
  OUTRIDER_TRY(const QueryResult database, query(kDatabaseOwnerSql));
  Neighbours out;
  out.database = database.text(0, "datname");
  out.owner = database.text(0, "owner");
  out.has_event_trigger = database.is_true(0, "trigger");
  OUTRIDER_TRY(QueryResult rows, query(publication_rules_sql(version_num, pipeline.source)));
  const std::vector<PublicationRule> rules = take_publication_rules(rows);
  OUTRIDER_TRY(rows, query(own_relations_sql(outboxes)));
  std::set<QualifiedName> seen;
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    const OwnRelation relation = take_own_relation(rows, row);
    if (!seen.insert(relation.name).second) continue;
    note_publications(relation, rules, pipeline, out);
    if (rows.is_true(row, "readable")) continue;
    out.unreadable.push_back(relation.name);
    out.unreadable_partitions = out.unreadable_partitions || relation.kind == 'p';
  }
  for (const InitStatement& statement : planned) {
    // The event trigger's tables cannot break a pg_dump, since every role may read them.
    const bool readable =
        database.is_true(0, "reads_new") || statement.part == InitPart::event_trigger;
    for (const NewTable& table : statement.tables) {
      if (!seen.insert(table.name).second) continue;
      note_publications(
          {table.name, table.name.schema, table.columns, table.partitioned ? 'p' : 'r'}, rules,
          pipeline, out);
      if (!readable) note_unreadable(table, out);
    }
  }
  return out;
}

NeighbourAdvice subscriber_advice(const Neighbours& neighbours, const PipelineConfig& pipeline) {
  if (neighbours.publications.empty()) return {};
  NeighbourAdvice advice{
      fmt::format("the outbox or Outrider's own tables are also in publication {} of database "
                  "\"{}\", whose subscribers stop at the first row of a table that they lack",
                  join(neighbours.publications, " and ", in_quotes), neighbours.database),
      neighbours.subscriber_sql,
      "create the tables as the subscription's owner; their rows, payloads included, are copied "
      "only after ALTER SUBSCRIPTION ... REFRESH PUBLICATION. A connector such as Debezium needs "
      "no tables, but sends these rows unless it excludes them"};
  if (neighbours.publishes_partitions) {
    advice.note +=
        ". Subscribers also need each new partition of the outbox (doctor lists those that exist), "
        "unless the publication has publish_via_partition_root";
  }
  if (!pipeline.source.heartbeat_sql.empty()) {
    advice.note += ". They also need any table that source.heartbeat_sql writes to";
  }
  return advice;
}

NeighbourAdvice replica_identity_advice(const Neighbours& neighbours) {
  if (neighbours.without_identity.empty()) return {};
  const TableWithoutIdentity& first = neighbours.without_identity.front();
  NeighbourAdvice advice{
      fmt::format(
          "table {} has no replica identity and publication \"{}\" publishes its updates or "
          "deletes, so PostgreSQL refuses to let the relay mark or remove rows",
          quote_table_name(first.name), first.publication),
      {},
      "a primary key as its identity does the same and writes less WAL; no event is lost "
      "meanwhile"};
  for (const TableWithoutIdentity& table : neighbours.without_identity) {
    advice.sql.push_back(
        fmt::format("ALTER TABLE {} REPLICA IDENTITY FULL", quote_table_name(table.name)));
  }
  return advice;
}

NeighbourAdvice backup_advice(const Neighbours& neighbours, bool with_new) {
  std::vector<QualifiedName> relations = neighbours.unreadable;
  if (with_new) {
    relations.insert(relations.end(), neighbours.unreadable_new.begin(),
                     neighbours.unreadable_new.end());
  }
  if (relations.empty()) return {};
  const std::string owner = quote_identifier(neighbours.owner);
  NeighbourAdvice advice{
      fmt::format("pg_dump fails for role \"{}\", the owner of database \"{}\", also with "
                  "--schema-only, until it may read the outbox and Outrider's own tables",
                  neighbours.owner, neighbours.database),
      {},
      "this lets the role read payloads, also those of dead letters"};
  constexpr std::size_t kRelationsNamedMax = 100;
  if (relations.size() > kRelationsNamedMax) {
    advice.sql = {"GRANT pg_read_all_data TO " + owner};
    advice.note += fmt::format(
        ", and every other table of the server. Instead, it can be granted SELECT on each of the "
        "{} tables, such as {}",
        relations.size(), quote_table_name(relations.back()));
    return advice;
  }
  advice.note += ". To leave the tables out of its backups instead, give pg_dump " +
                 dump_exclusions(relations);
  for (const QualifiedName& each : relations) {
    if (each.schema == "public") continue;
    append_once(advice.sql, fmt::format("GRANT USAGE ON SCHEMA {} TO {}",
                                        quote_identifier(each.schema), owner));
  }
  advice.sql.push_back(
      fmt::format("GRANT SELECT ON {} TO {}", join(relations, ", ", quote_table_name), owner));
  if (neighbours.unreadable_partitions) {
    advice.note += ". Each new partition needs the same, unless the role is in pg_read_all_data";
  }
  return advice;
}

}  // namespace outrider
