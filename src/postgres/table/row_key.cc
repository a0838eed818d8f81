#include "postgres/table/row_key.h"

#include <fmt/format.h>

#include "postgres/client/sql_text.h"

namespace outrider {

// Prefers the primary key, then the first unique index on NOT NULL columns, then a partition's
// index. Key types must be built in or enums: with search_path set to pg_catalog, the operators of
// other types would not be found, so comparisons would disagree with the sort order.
std::string row_key_sql() {
  return fmt::format(
      R"(
SELECT k.columns, i.indrelid = c.oid AND (c.relkind = 'p' OR NOT c.relhassubclass OR NOT EXISTS (
  SELECT FROM pg_catalog.pg_inherits WHERE inhparent = c.oid)) AS covers_all
FROM pg_catalog.pg_index i, LATERAL (
  SELECT pg_catalog.array_agg(ka.attname ORDER BY n.position) AS columns,
    pg_catalog.bool_and(ka.attnotnull AND (ty.typtype = 'e' OR base.typtype IS NOT DISTINCT FROM 'e'
      OR coalesce(base.typnamespace, ty.typnamespace) = 'pg_catalog'::pg_catalog.regnamespace))
    AS orders
  FROM pg_catalog.unnest(i.indkey::pg_catalog.int2[]) WITH ORDINALITY n(attnum, position)
  JOIN pg_catalog.pg_attribute ka ON ka.attrelid = i.indrelid AND ka.attnum = n.attnum
  JOIN pg_catalog.pg_type ty ON ty.oid = ka.atttypid
  LEFT JOIN pg_catalog.pg_type base ON base.oid = ty.typbasetype
  WHERE n.position <= i.indnkeyatts) k
WHERE i.indrelid = ANY (CASE WHEN c.relkind = 'p' AND NOT EXISTS (
    SELECT FROM pg_catalog.pg_index WHERE indrelid = c.oid AND indisprimary AND indisvalid)
  THEN {tree} ELSE ARRAY[c.oid] END)
  AND i.indisunique AND i.indisvalid AND i.indpred IS NULL AND i.indexprs IS NULL AND k.orders
ORDER BY i.indrelid = c.oid DESC, i.indisprimary DESC, i.indexrelid LIMIT 1)",
      fmt::arg("tree", table_tree_sql("c.oid")));
}

}  // namespace outrider
