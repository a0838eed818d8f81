#include "postgres/preflight/publish_matches.h"

#include <fmt/format.h>

#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/preflight/outbox_tables.h"

namespace outrider {

std::string matching_members_sql(const TableRule& rule) {
  return fmt::format(
      R"(WITH RECURSIVE member(oid) AS (
  SELECT c.oid FROM ({tables}) o, {class} c WHERE NOT o.listed
  UNION SELECT child.oid FROM member m, LATERAL (
    SELECT c.oid FROM pg_catalog.pg_inherits JOIN pg_catalog.pg_class c ON c.oid = inhrelid
    WHERE inhparent = m.oid AND NOT c.relispartition OFFSET 0) child)
SELECT oid FROM member)",
      fmt::arg("tables", outbox_tables_sql(rule)), fmt::arg("class", kClassOfOutboxTableSql));
}

// pg_depend stands in for pg_publication_namespace, which PostgreSQL 14 does not have.
std::string lacks_table_sql(const std::string& publication) {
  return fmt::format(
      R"(NOT p.puballtables AND NOT EXISTS (
    SELECT FROM pg_catalog.pg_publication_rel WHERE prrelid = c.oid AND prpubid = p.oid OFFSET 0)
  AND c.relnamespace NOT IN (SELECT s.refobjid FROM pg_catalog.pg_publication q
    JOIN pg_catalog.pg_depend d ON d.refclassid = q.tableoid AND d.refobjid = q.oid
    JOIN pg_catalog.pg_depend s ON s.classid = d.classid AND s.objid = d.objid
    WHERE q.pubname = {name} AND s.refclassid = 'pg_catalog.pg_namespace'::pg_catalog.regclass))",
      fmt::arg("name", quote_literal(publication)));
}

std::string unpublished_matches_sql(const TableRule& rule, const std::string& publication) {
  return fmt::format(
      R"(SELECT c.oid FROM pg_catalog.pg_class c, pg_catalog.pg_publication p
WHERE c.oid = ANY (ARRAY({members})) AND c.relkind IN ('r', 'p') AND c.relpersistence = 'p'
  AND p.pubname = {publication} AND {lacks_table})",
      fmt::arg("members", matching_members_sql(rule)),
      fmt::arg("publication", quote_literal(publication)),
      fmt::arg("lacks_table", lacks_table_sql(publication)));
}

// The block runs one DDL statement for all tables, so that event triggers fire only once. It
// retries on duplicate_object (a migration has published a table meanwhile) and on syntax_error (a
// table was dropped, so its regclass printed as a number).
std::string run_on_present_plpgsql(const std::string& before, const std::string& list,
                                   const std::string& after) {
  return fmt::format(R"(  DECLARE
    present text;
  BEGIN
    SET LOCAL jit = off;
    FOR attempt IN 1..{attempts} LOOP
      BEGIN
        present := ({list});
        IF present IS NOT NULL THEN EXECUTE {before} || present || {after}; END IF;
        EXIT;
      EXCEPTION WHEN undefined_table OR invalid_schema_name OR duplicate_object OR syntax_error
          OR internal_error THEN
        IF attempt = {attempts} THEN RAISE; END IF;
      END;
    END LOOP;
  END;
)",
                     fmt::arg("attempts", 20), fmt::arg("list", list),
                     fmt::arg("before", quote_literal(before)),
                     fmt::arg("after", quote_literal(after)));
}

std::string publish_matches_plpgsql(const TableRule& rule, const std::string& publication) {
  return run_on_present_plpgsql(
      "ALTER PUBLICATION " + quote_identifier(publication) + " ADD TABLE ",
      "SELECT pg_catalog.string_agg('ONLY ' || oid::pg_catalog.regclass, ', ') FROM (" +
          unpublished_matches_sql(rule, publication) + ") missing",
      "");
}

}  // namespace outrider
