#include "postgres/preflight/outbox_tables.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>

#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

std::string name_array(const std::vector<QualifiedName>& names, std::string QualifiedName::*part) {
  const auto literal = [part](const QualifiedName& name) { return quote_literal(name.*part); };
  return "ARRAY[" + join(names, ", ", literal) + "]::pg_catalog.name[]";
}

/// Returns an indexable condition on relname if every pattern has a fixed table name, else "true".
std::string within_scopes(const TableRule& rule) {
  const auto varies = [](const QualifiedName& scope) { return scope.table.empty(); };
  return std::ranges::any_of(rule.scopes(), varies)
             ? "true"
             : "c.relname = ANY (" + name_array(rule.scopes(), &QualifiedName::table) + ")";
}

}  // namespace

std::string outbox_tables_sql(const TableRule& rule) {
  const std::string listed = fmt::format("ROWS FROM (pg_catalog.unnest({}), pg_catalog.unnest({}))",
                                         name_array(rule.names(), &QualifiedName::schema),
                                         name_array(rule.names(), &QualifiedName::table));
  std::string sql = "SELECT schema_name, table_name, true AS listed, number FROM " + listed +
                    " WITH ORDINALITY l(schema_name, table_name, number)";
  if (!rule.has_patterns()) return sql;
  // OFFSET 0 stops the planner from flattening the subqueries. Each remains an index look-up, so
  // the cost is linear in the number of tables.
  return fmt::format(
      R"({sql} UNION ALL SELECT n.nspname, c.relname, false, {number} FROM pg_catalog.pg_class c,
  LATERAL (SELECT nspname FROM pg_catalog.pg_namespace WHERE oid = c.relnamespace OFFSET 0) n
WHERE c.relkind IN ('r', 'p') AND {scopes}
  AND (n.nspname || '.' || c.relname) ~ {regex}
  AND (n.nspname, c.relname) NOT IN (SELECT * FROM {listed}) AND NOT EXISTS (
    SELECT FROM pg_catalog.pg_inherits i, pg_catalog.pg_class p, pg_catalog.pg_namespace s
    WHERE i.inhrelid = ANY (c.oid || ARRAY(SELECT pg_catalog.pg_partition_ancestors(c.oid)::oid))
      AND p.oid = i.inhparent AND s.oid = p.relnamespace
      AND ((s.nspname || '.' || p.relname) ~ {regex}
           OR (s.nspname, p.relname) IN (SELECT * FROM {listed})) OFFSET 0))",
      fmt::arg("sql", sql), fmt::arg("number", rule.names().size() + 1),
      fmt::arg("scopes", within_scopes(rule)), fmt::arg("regex", quote_literal(rule.regex())),
      fmt::arg("listed", listed));
}

std::vector<QualifiedName> take_outbox_tables(const QueryResult& rows) {
  std::vector<QualifiedName> tables;
  std::ptrdiff_t listed = 0;
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    const bool is_listed = rows.is_true(row, "listed");
    tables.insert(is_listed ? tables.begin() + listed++ : tables.end(),
                  {rows.text(row, "schema_name"), rows.text(row, "table_name")});
  }
  std::sort(tables.begin() + listed, tables.end());
  return tables;
}

}  // namespace outrider
