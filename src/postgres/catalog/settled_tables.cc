#include "postgres/catalog/settled_tables.h"

#include <fmt/format.h>

#include "postgres/catalog/catalog_facts.h"
#include "postgres/client/sql_text.h"
#include "postgres/client/xid_sql.h"

namespace outrider {

// A rename writes the table's row type or its schema. A slot that is yet to be made has no backlog.
// Outside UTF-8 a name might not survive the conversion, which must not fail the connection.
std::string settled_tables_sql(const std::string& slot) {
  return fmt::format(
      R"(SET LOCAL search_path = pg_catalog;
SELECT nspname, relname, columns
FROM (
  SELECT oid, relname, relnamespace, reltype
  FROM pg_class
  WHERE relkind = 'r' AND relpersistence = 'p' AND oid >= 16384
  ORDER BY pg_stat_get_tuples_inserted(oid) DESC, relpages DESC, oid
  LIMIT {limit}) c
JOIN pg_namespace n ON n.oid = c.relnamespace,
  LATERAL (
    SELECT json_agg(json_build_array(attname, atttypid))::text AS columns
    FROM pg_attribute
    WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped) a
WHERE (getdatabaseencoding() = 'UTF8' OR concat(nspname, relname, columns) !~ '[^ -~]')
  AND NOT EXISTS (
    SELECT
    FROM pg_replication_slots s, (
      SELECT n.xmin
      UNION ALL SELECT xmin FROM pg_type WHERE oid = c.reltype
      UNION ALL SELECT xmin FROM pg_attribute WHERE attrelid = c.oid) written
    WHERE s.slot_name = {slot} AND {in_backlog}))",
      fmt::arg("in_backlog", written_since_sql("written.xmin", "s.catalog_xmin")),
      fmt::arg("limit", kLeftOutTablesMax), fmt::arg("slot", quote_literal(slot)));
}

std::vector<Relation> take_settled_tables(const QueryResult& rows) {
  std::vector<Relation> tables(rows.rows.size());
  for (std::size_t row = 0; row < tables.size(); ++row) {
    tables[row].name = {rows.text(row, "nspname"), rows.text(row, "relname")};
    tables[row].columns = parse_columns(rows.text(row, "columns"));
  }
  return tables;
}

}  // namespace outrider
