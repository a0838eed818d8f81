#include "postgres/snapshot/table_marks.h"

#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/preflight/outbox_tables.h"

namespace outrider {
namespace {

std::string table_row(std::size_t number, const QualifiedName& table, const std::string& newest) {
  return "(" + std::to_string(number) + ", " + quote_literal(table.schema) + ", " +
         quote_literal(table.table) + ", " + quote_literal(quote_table_name(table)) + ", " +
         (newest.empty() ? "NULL" : quote_literal(newest)) + "::pg_catalog.oid)";
}

}  // namespace

// What is read from tables is the catalogue as the snapshot sees it; the functions pg_relation_…
// and to_regclass answer with that of the moment.
std::string table_marks_sql(const std::vector<QualifiedName>& tables,
                            const std::vector<TableMark>& known) {
  std::vector<std::string> rows;
  for (std::size_t i = 0; i < tables.size(); ++i) {
    rows.push_back(table_row(i, tables[i], i < known.size() ? known[i].newest : std::string()));
  }
  const std::string files =
      "pg_catalog.hashtextextended(pg_catalog.string_agg(oid::text || ':' || relfilenode::text, "
      "',' ORDER BY oid)";
  return "WITH RECURSIVE tree AS (SELECT o.number, o.newest, c.oid AS root, c.oid, "
         "c.relispartition, "
         "c.relfilenode, pg_catalog.to_regclass(o.name) IS NOT DISTINCT FROM c.oid AS named "
         "FROM (VALUES " +
         join(rows, ", ") + ") AS o(number, schema_name, table_name, name, newest), " +
         kClassOfOutboxTableSql +
         " c UNION ALL SELECT p.number, p.newest, p.root, c.oid, c.relispartition, c.relfilenode, "
         "p.named "
         "FROM tree p JOIN pg_catalog.pg_inherits i ON i.inhparent = p.oid "
         "JOIN pg_catalog.pg_class c ON c.oid = i.inhrelid) "
         "SELECT number, pg_catalog.count(*) > 1 AS has_members, pg_catalog.max(oid) AS newest, " +
         files + ", 0) AS files, " + files +
         " FILTER (WHERE oid <= newest), 0) AS known, "
         "pg_catalog.bool_and(named AND relfilenode = "
         "coalesce(pg_catalog.pg_relation_filenode(oid), 0::pg_catalog.oid) AND (oid = root OR NOT "
         "relispartition OR "
         "EXISTS (SELECT FROM pg_catalog.pg_partition_ancestors(oid) a WHERE a.relid = root))) "
         "AS intact FROM tree GROUP BY number";
}

std::vector<SeenTable> take_table_marks(const QueryResult& rows, std::size_t tables) {
  std::vector<SeenTable> seen(tables);
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    SeenTable& table = seen[static_cast<std::size_t>(rows.number(row, "number").value_or(0))];
    table.mark = {rows.text(row, "newest"), rows.text(row, "files"), {}};
    table.known = rows.text(row, "known");
    table.has_members = rows.text(row, "has_members") == "t";
    table.intact = rows.text(row, "intact") == "t";
  }
  return seen;
}

}  // namespace outrider
