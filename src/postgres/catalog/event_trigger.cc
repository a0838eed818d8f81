#include "postgres/catalog/event_trigger.h"

#include <fmt/format.h>

#include "postgres/client/embedded_sql.h"
#include "postgres/client/sql_text.h"
#include "postgres/preflight/outbox_tables.h"

namespace outrider {
namespace {

constexpr char kAllEnabled[] =
    " AND NOT EXISTS ("
    "SELECT FROM pg_catalog.pg_event_trigger "
    "WHERE evtenabled <> 'A' "
    "AND evtname IN ('outrider_ddl_start', 'outrider_ddl_end', 'outrider_ddl_drop'))";

/// Returns a FROM clause with the `schema_name` and `table_name` of each table configured by name.
std::string listed_tables(const TableRule& rule) {
  const auto array = [&rule](std::string QualifiedName::*part) {
    const auto literal = [part](const QualifiedName& name) { return quote_literal(name.*part); };
    return "ARRAY[" + join(rule.names(), ", ", literal) + "]::text[]";
  };
  return fmt::format(
      "FROM ROWS FROM (pg_catalog.unnest({}), pg_catalog.unnest({})) t(schema_name, table_name)",
      array(&QualifiedName::schema), array(&QualifiedName::table));
}

/// Returns a SELECT with each function, table and trigger of sql/event_trigger.sql: its `name`,
/// whether it is `present`, and whether it is `current`, which a function is if it has our body.
std::string shipped_parts_sql() {
  constexpr std::string_view kHead = "\nCREATE OR REPLACE FUNCTION outrider_ddl.";
  const std::string_view sql = sql_file_objects("event_trigger");
  std::string parts =
      "('rules', NULL), ('watched', NULL), ('log', NULL), ('objects', NULL), ('added', NULL), "
      "('unrecorded', NULL), ('outrider_ddl_start', NULL), ('outrider_ddl_drop', NULL)";
  for (std::size_t at = sql.find(kHead); at != std::string_view::npos; at = sql.find(kHead, at)) {
    at += kHead.size();
    const std::size_t body = sql.find("$$", at) + 2;
    parts += fmt::format(", ('{}', {})", sql.substr(at, sql.find('(', at) - at),
                         quote_literal(sql.substr(body, sql.find("$$", body) - body)));
  }
  return fmt::format(
      R"(SELECT name, pg_catalog.count(i.name) > 0 AS present,
  pg_catalog.count(i.name) FILTER (WHERE s.body IS NULL OR s.body = i.body) > 0 AS current
FROM (VALUES {parts}) s(name, body) LEFT JOIN (
  SELECT proname::text, prosrc FROM pg_catalog.pg_proc WHERE pronamespace = en.oid
  UNION ALL SELECT relname, '' FROM pg_catalog.pg_class WHERE relnamespace = en.oid
  UNION ALL SELECT evtname, '' FROM pg_catalog.pg_event_trigger) i(name, body) USING (name)
GROUP BY name)",
      fmt::arg("parts", parts));
}

std::string installed_rule(const std::string& slot) {
  return "(outrider_ddl.rules() -> " + quote_literal(slot) + ")";
}

/// Returns SQL that builds the JSON which tells the event trigger what to watch for this slot.
std::string rule_json(const SourceConfig& source, const TableRule& rule, const MatchGrant& grant) {
  const auto granted = [&](const char* key, const std::string& value) -> std::string {
    if (grant.role.empty()) return fmt::format("{} -> '{}'", installed_rule(source.slot), key);
    return grant.privileges.empty() ? "NULL" : quote_literal(value);
  };
  const std::string patterns =
      fmt::format(",\n    'pattern', {}, 'schemas', {}, 'role', {}, 'privileges', {}",
                  quote_literal(rule.regex()), quote_literal(rule.schema_regex()),
                  granted("role", grant.role), granted("privileges", grant.privileges));
  // The trigger keeps watching existing tables that an earlier `init` registered, even if they are
  // no longer configured, since they remain in the publication.
  const std::string earlier = fmt::format(
      "UNION SELECT s.key, t "
      "FROM pg_catalog.jsonb_each({installed} -> 'tables') s, "
      "pg_catalog.jsonb_array_elements_text(s.value) t\n"
      "     WHERE EXISTS (SELECT FROM pg_catalog.pg_tables "
      "WHERE schemaname = s.key::name AND tablename = t::name){unmatched}",
      fmt::arg("installed", installed_rule(source.slot)),
      fmt::arg("unmatched", rule.has_patterns()
                                ? " AND s.key || '.' || t !~ " + quote_literal(rule.regex())
                                : ""));
  return fmt::format(
      "pg_catalog.jsonb_strip_nulls(pg_catalog.jsonb_build_object("
      "'publication', {publication}, 'tables',\n"
      "    (SELECT pg_catalog.jsonb_object_agg(schema_name, names) "
      "FROM (SELECT schema_name,\n"
      "     pg_catalog.jsonb_agg(table_name ORDER BY table_name) AS names "
      "FROM (SELECT * {listed}\n"
      "     {earlier}) a "
      "GROUP BY 1) s){patterns}))",
      fmt::arg("publication", quote_literal(source.publication)),
      fmt::arg("listed", listed_tables(rule)), fmt::arg("earlier", earlier),
      fmt::arg("patterns", rule.has_patterns() ? patterns : ""));
}

/// Returns SQL that selects `columns` if the trigger is installed and `condition` holds. A DO block
/// does the test, since a plain query cannot refer to objects that may be missing.
std::string select_if_installed(const std::string& columns, const std::string& condition) {
  const std::string block = fmt::format(
      "BEGIN "
      "IF EXISTS (SELECT {trigger}) "
      "AND pg_catalog.to_regclass('outrider_ddl.watched') IS NOT NULL "
      "AND pg_catalog.to_regproc('outrider_ddl.rules') IS NOT NULL THEN "
      "PERFORM pg_catalog.set_config('outrider.found', ({condition})::text, true); "
      "END IF; "
      "END",
      fmt::arg("trigger", kEventTriggerRow), fmt::arg("condition", condition));
  return "DO " + quote_literal(block) + "; SELECT " + columns + " " + kEventTriggerRow +
         " AND pg_catalog.current_setting('outrider.found', true) = 'true'";
}

}  // namespace

// The SQL tries to create the event trigger without first checking for a superuser, because managed
// services let some other roles create one.
std::string install_event_trigger_body(const SourceConfig& source, const TableRule& rule,
                                       const MatchGrant& grant) {
  return fmt::format(
      R"(  SET LOCAL client_min_messages = warning;
  EXECUTE $objects$
{objects}$objects$;
  PERFORM outrider_ddl.watch({slot}, {rule});
EXCEPTION WHEN insufficient_privilege OR feature_not_supported THEN
  RAISE WARNING 'the optional event trigger was not installed: %', SQLERRM;
)",
      fmt::arg("objects", sql_file_objects("event_trigger")),
      fmt::arg("slot", quote_literal(source.slot)),
      fmt::arg("rule", rule_json(source, rule, grant)));
}

std::string event_trigger_installed_sql(const SourceConfig& source, const TableRule& rule,
                                        const MatchGrant& grant) {
  const std::string same = installed_rule(source.slot) + " = " + rule_json(source, rule, grant);
  return select_if_installed("1", same) + kAllEnabled + " AND NOT EXISTS (SELECT FROM (" +
         shipped_parts_sql() + ") part WHERE NOT current)";
}

// A trigger that init has yet to upgrade has fewer functions, so a part is missing only if one of
// its own needs it.
std::string event_trigger_state_sql(const SourceConfig& source, const TableRule& rule) {
  return fmt::format(
      R"(SET LOCAL search_path = pg_catalog;
SELECT s.* FROM (SELECT en.oid, ef.proowner {trigger}) en, LATERAL (
SELECT pg_get_userbyid(en.proowner) AS owner, parts.*, rights.*,
  current_setting('event_triggers', true) = 'off' AS switched_off,
  (SELECT string_agg(evtname, ', ' ORDER BY evtname) FROM pg_event_trigger
   WHERE starts_with(evtname, 'outrider_ddl_') AND evtenabled IN ('D', 'R')) AS disabled
FROM (SELECT bool_or(NOT current) AS outdated, string_agg('outrider_ddl.' || name, ', ')
    FILTER (WHERE NOT present AND EXISTS (SELECT FROM pg_proc WHERE pronamespace = en.oid
      AND prosrc ~ ('outrider_ddl[.]' || name || '[^a-z_]'))) AS missing
  FROM ({parts}) part) parts,
(SELECT string_agg(quote_ident(rolname), ', ' ORDER BY rolname) AS lacked_roles,
    bool_or(rolsuper) AS lacks_superuser
  FROM pg_roles WHERE NOT pg_has_role(en.proowner, oid, 'USAGE') AND oid IN (
    SELECT pubowner FROM pg_publication WHERE pubname = {publication} AND NOT puballtables
    UNION SELECT c.relowner FROM ({tables}) o, {class} c
    UNION SELECT relowner FROM pg_class WHERE relnamespace = en.oid)) rights) s)",
      fmt::arg("trigger", kEventTriggerRow), fmt::arg("parts", shipped_parts_sql()),
      fmt::arg("publication", quote_literal(source.publication)),
      fmt::arg("tables", outbox_tables_sql(rule)), fmt::arg("class", kClassOfOutboxTableSql));
}

std::string event_trigger_watches_sql(const SourceConfig& source, const TableRule& rule) {
  const std::string watches = installed_rule(source.slot) + " @> " + rule_json(source, rule, {});
  return select_if_installed("1", watches) + kAllEnabled;
}

std::string event_trigger_serves_sql(const std::string& slot) {
  return select_if_installed("pg_catalog.pg_has_role(en.nspowner, 'USAGE') AS may_remove",
                             installed_rule(slot) + " IS NOT NULL");
}

std::string remove_event_trigger_sql(const std::string& slot) {
  return "DO " + quote_literal(fmt::format("BEGIN "
                                           "IF outrider_ddl.rules() - {slot} <> '{{}}' THEN "
                                           "PERFORM outrider_ddl.watch({slot}, NULL); "
                                           "RETURN; "
                                           "END IF; "
                                           "DROP SCHEMA outrider_ddl CASCADE; "
                                           "END",
                                           fmt::arg("slot", quote_literal(slot))));
}

}  // namespace outrider
