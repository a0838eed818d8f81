#include "postgres/schema/init_grants.h"

#include <fmt/format.h>

#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/preflight/outbox_access.h"
#include "postgres/preflight/outbox_tables.h"
#include "postgres/preflight/publish_matches.h"
#include "postgres/table/long_names.h"
#include "postgres/table/table_description.h"

namespace outrider {
namespace {

/// Builds a query that returns a row if `condition` holds, so that init can skip the grant. It
/// first checks that the role exists, since the privilege functions fail otherwise.
std::string holds_for_role(const std::string& role, const std::string& condition) {
  return fmt::format(
      "SELECT 1 "
      "WHERE CASE "
      "WHEN EXISTS (SELECT FROM pg_catalog.pg_roles WHERE rolname = {role}) THEN {condition} "
      "END",
      fmt::arg("role", quote_literal(role)), fmt::arg("condition", condition));
}

/// Returns FROM and WHERE clauses that select the pg_class row `c` of each outbox table.
std::string from_outbox_classes(const TableRule& rule) {
  return fmt::format("FROM ({}) o, {} c WHERE c.relkind IN ('r', 'p')", outbox_tables_sql(rule),
                     kClassOfOutboxTableSql);
}

/// Returns the condition that the role has all `privileges` on the pg_class row `c`.
std::string holds_privileges(const std::string& role, const std::vector<std::string>& privileges) {
  return join(privileges, " AND ", [&role](const std::string& privilege) {
    return fmt::format("pg_catalog.has_table_privilege({}, c.oid, '{}')", quote_literal(role),
                       privilege);
  });
}

InitStatement grant_on_table(InitPart part, const QualifiedName& table, const std::string& role,
                             const std::vector<std::string>& privileges) {
  const std::string name = quote_table_name(table);
  const std::string list = join(privileges, ", ");
  const std::string grantee = quote_identifier(role);
  std::string usage =
      fmt::format("GRANT USAGE ON SCHEMA {} TO {}", quote_identifier(table.schema), grantee);
  if (table.schema == "public") {
    // Grant USAGE on `public` only if it is missing: the table's owner may be unable to grant it.
    usage = do_block(fmt::format(
        R"(  IF NOT pg_catalog.has_schema_privilege({role}, 'public', 'USAGE') THEN
    {grant};
  END IF;
)",
        fmt::arg("role", quote_literal(role)), fmt::arg("grant", usage)));
  }
  const std::string granted =
      fmt::format("EXISTS ({} AND pg_catalog.has_schema_privilege({}, n.oid, 'USAGE') AND {})",
                  relation_present(table.schema, table.table), quote_literal(role),
                  holds_privileges(role, privileges));
  return {part, fmt::format("role {} has {} on {}", grantee, list, name),
          fmt::format("{};\nGRANT {} ON {} TO {}", usage, list, name, grantee),
          holds_for_role(role, granted)};
}

/// Grants `privileges` on the pattern-matched tables, and USAGE on their schemas, where the role
/// lacks them.
InitStatement grant_on_matches(InitPart part, const TableRule& rule, const std::string& role,
                               const std::vector<std::string>& privileges) {
  const std::string matches = fmt::format("FROM ({}) o, {} c WHERE NOT o.listed",
                                          outbox_tables_sql(rule), kClassOfOutboxTableSql);
  const std::string uses_schema = fmt::format(
      "pg_catalog.has_schema_privilege({}, c.relnamespace, 'USAGE')", quote_literal(role));
  const std::string closed = fmt::format("{} AND NOT ({} AND {})", matches, uses_schema,
                                         holds_privileges(role, privileges));
  const std::string list = join(privileges, ", ");
  const std::string to = " TO " + quote_identifier(role);
  // Lock the tables first. GRANT locks nothing, so a concurrent DROP would fail at the changed
  // catalog row, or deadlock with init. The lock makes the DROP wait, and holds up no writer.
  const std::string statements = fmt::format(
      "SELECT pg_catalog.string_agg('ONLY ' || c.oid::pg_catalog.regclass, ', ') "
      "|| ' IN ACCESS SHARE MODE; ' "
      "|| coalesce('GRANT USAGE ON SCHEMA ' "
      "|| pg_catalog.string_agg(DISTINCT pg_catalog.quote_ident(o.schema_name), ', ') "
      "FILTER (WHERE NOT {uses_schema}) || {to_role}, '') "
      "|| 'GRANT {privileges} ON ' "
      "|| pg_catalog.string_agg(c.oid::pg_catalog.regclass::text, ', ') "
      "{from_closed}",
      fmt::arg("uses_schema", uses_schema), fmt::arg("to_role", quote_literal(to + "; ")),
      fmt::arg("privileges", list), fmt::arg("from_closed", closed));
  return {part,
          fmt::format("role {} has {} on the tables that match a pattern", quote_identifier(role),
                      list),
          do_block(run_on_present_plpgsql("LOCK TABLE ", statements, to)),
          holds_for_role(role, fmt::format("NOT EXISTS (SELECT {})", closed))};
}

void add_table_grants(InitPart part, const TableRule& rule, const std::string& role,
                      const std::vector<std::string>& privileges,
                      std::vector<InitStatement>& statements) {
  if (privileges.empty()) return;
  for (const QualifiedName& table : rule.names()) {
    statements.push_back(grant_on_table(part, table, role, privileges));
  }
  if (rule.has_patterns()) statements.push_back(grant_on_matches(part, rule, role, privileges));
}

// Only a table's owner may drop or attach partitions. Making the relay a member of the current
// owner would give it all of the application's tables, or a superuser's rights. So this block
// transfers the outbox to a role that owns nothing else; the former owner keeps its rights as a
// member. Each former owner gets a separate role, so that none gains another's outbox.
constexpr char kShareOwnership[] = R"(  DECLARE
    outbox record;
    member record;
    keeper name;
  BEGIN
    SET LOCAL jit = off;
    FOR outbox IN SELECT c.oid, c.relnamespace, pg_catalog.pg_get_userbyid(c.relowner) AS owner
        {unmanaged} LOOP
      keeper := outbox.owner;
      IF NOT pg_catalog.pg_has_role({role}, keeper, 'USAGE') THEN
        IF NOT pg_catalog.starts_with(keeper, 'outrider_for_') THEN
          keeper := {keeper};
        END IF;
        IF NOT EXISTS (SELECT FROM pg_catalog.pg_roles WHERE rolname = keeper) THEN
          EXECUTE pg_catalog.format('CREATE ROLE %I', keeper);
        END IF;
        EXECUTE pg_catalog.format('GRANT %I TO %I', keeper, {role});
      END IF;
      EXECUTE pg_catalog.format('GRANT USAGE, CREATE ON SCHEMA %s TO %I',
                                outbox.relnamespace::pg_catalog.regnamespace, keeper);
      FOR member IN SELECT oid, pg_catalog.pg_get_userbyid(relowner) AS owner
          FROM pg_catalog.pg_class WHERE oid = ANY ({tree})
          AND NOT pg_catalog.pg_has_role(keeper, relowner, 'USAGE') ORDER BY oid <> outbox.oid LOOP
        IF NOT pg_catalog.pg_has_role(member.owner, keeper, 'USAGE') THEN
          EXECUTE pg_catalog.format('GRANT %I TO %I', keeper, member.owner);
        END IF;
        IF NOT pg_catalog.pg_has_role(member.owner, keeper, 'USAGE') THEN
          RAISE object_not_in_prerequisite_state USING MESSAGE = pg_catalog.format(
            'role %I is NOINHERIT and would lose its rights on %s: set cleanup.method: rows',
            member.owner, member.oid::pg_catalog.regclass);
        END IF;
        EXECUTE pg_catalog.format('ALTER TABLE %s OWNER TO %I', member.oid::pg_catalog.regclass,
                                  keeper);
      END LOOP;
    END LOOP;
  END;
)";

InitStatement share_ownership(const PipelineConfig& pipeline, const TableRule& rule,
                              const std::string& role) {
  const std::string unmanaged = fmt::format("{} AND {} AND NOT {}", from_outbox_classes(rule),
                                            ranged_by_time_sql(pipeline.cleanup.time_column),
                                            manages_partitions_sql(quote_literal(role)));
  // The same run may create the table, after it has asked what is there.
  std::string is_shared = fmt::format("NOT EXISTS (SELECT {})", unmanaged);
  for (const QualifiedName& table : rule.names()) {
    is_shared += fmt::format(" AND EXISTS ({})", relation_present(table.schema, table.table));
  }
  const std::string keeper = derive_name_sql("'outrider_for_' || keeper", "''");
  return {InitPart::ownership,
          "the role may replace partitions: the outbox passes to a role outrider_for_OWNER, which "
          "it shares with the present owner",
          do_block(fmt::format(kShareOwnership, fmt::arg("unmanaged", unmanaged),
                               fmt::arg("role", quote_literal(role)), fmt::arg("keeper", keeper),
                               fmt::arg("tree", table_tree_sql("outbox.oid")))),
          holds_for_role(role, is_shared)};
}

/// Returns the grants on the sequences of serial columns, and on inheritance children, which the
/// application writes to directly.
InitStatement grant_on_dependents(const TableRule& rule, const std::string& role,
                                  const std::vector<std::string>& privileges) {
  const std::string missing = fmt::format(
      R"(WITH member AS (SELECT pg_catalog.unnest({tree}) AS oid, c.oid AS root {outboxes})
SELECT 'GRANT ' || p || ' ON ' || l.oid::pg_catalog.regclass AS statement
FROM member m JOIN pg_catalog.pg_class l USING (oid), pg_catalog.unnest(ARRAY[{privileges}]) p
WHERE m.oid <> m.root AND NOT l.relispartition
  AND NOT pg_catalog.has_table_privilege({role}, m.oid, p)
UNION SELECT 'GRANT USAGE ON SEQUENCE ' || s.seqrelid::pg_catalog.regclass
FROM member m JOIN pg_catalog.pg_attrdef a ON a.adrelid = m.oid
  JOIN pg_catalog.pg_depend d ON d.classid = a.tableoid AND d.objid = a.oid
  JOIN pg_catalog.pg_sequence s ON s.seqrelid = d.refobjid
WHERE d.refclassid = 'pg_catalog.pg_class'::pg_catalog.regclass
  AND NOT pg_catalog.has_sequence_privilege({role}, s.seqrelid, 'USAGE'))",
      fmt::arg("tree", table_tree_sql("c.oid")), fmt::arg("outboxes", from_outbox_classes(rule)),
      fmt::arg("role", quote_literal(role)),
      fmt::arg("privileges", join(privileges, ", ", quote_literal)));
  const std::string grants =
      fmt::format("SELECT pg_catalog.string_agg(statement || {}, '; ') FROM ({}) missing",
                  quote_literal(" TO " + quote_identifier(role)), missing);
  return {InitPart::app_grant,
          fmt::format("role {} may use the outbox's sequences and inheritance children",
                      quote_identifier(role)),
          do_block(run_on_present_plpgsql("", grants, "")),
          holds_for_role(role, fmt::format("NOT EXISTS ({})", missing))};
}

}  // namespace

std::vector<std::string> relay_privileges(const PipelineConfig& pipeline,
                                          const InitOptions& options) {
  const bool is_minimal = options.minimal_grants && !options.receipts.registers;
  return is_minimal ? running_privileges(pipeline) : outbox_privileges(pipeline);
}

std::vector<std::string> app_privileges(const InitOptions& options) {
  if (options.delete_at_once.value_or(false)) return {"SELECT", "INSERT", "DELETE"};
  if (options.minimal_grants) return {"INSERT"};
  return {"SELECT", "INSERT"};
}

void add_relay_grants(const PipelineConfig& pipeline, const TableRule& rule,
                      const InitOptions& options, std::vector<InitStatement>& statements) {
  const std::string& role = options.role;
  add_table_grants(InitPart::grant, rule, role, relay_privileges(pipeline, options), statements);
  if (ends_partitions(pipeline)) statements.push_back(share_ownership(pipeline, rule, role));
}

InitStatement grant_temporary_tables(const std::string& database, const std::string& role) {
  return {InitPart::grant, "the role may create the temporary tables of change-over",
          fmt::format("GRANT TEMPORARY ON DATABASE {} TO {}", quote_identifier(database),
                      quote_identifier(role)),
          holds_for_role(role, fmt::format("pg_catalog.has_database_privilege({}, {}, 'TEMPORARY')",
                                           quote_literal(role), quote_literal(database)))};
}

void add_insert_grants(const TableRule& rule, const InitOptions& options,
                       std::vector<InitStatement>& statements) {
  if (rule.empty()) return;
  const std::vector<std::string> privileges = app_privileges(options);
  add_table_grants(InitPart::app_grant, rule, options.app_role, privileges, statements);
  statements.push_back(grant_on_dependents(rule, options.app_role, privileges));
}

}  // namespace outrider
