#include "postgres/snapshot/table_parts.h"

#include <fmt/format.h>

namespace outrider {

std::string part_oid_sql() {
  return fmt::format(
      R"(CASE
  WHEN c.relkind = 'r' THEN c.oid
  WHEN NOT EXISTS ({hashed}) THEN l.oid
  ELSE coalesce(
    (SELECT a.relid::pg_catalog.oid
     FROM pg_catalog.pg_partition_ancestors(l.oid) WITH ORDINALITY a(relid, height)
     WHERE a.relid::pg_catalog.oid = ANY (ARRAY({hashed}))
     ORDER BY a.height DESC
     LIMIT 1),
    l.oid)
END)",
      fmt::arg("hashed",
               "SELECT partrelid FROM pg_catalog.pg_partitioned_table WHERE partstrat = 'h'"));
}

// The partition constraint only serves pruning, so it is replaced by `true` if it names a type or
// function in a schema that the role may not use.
std::string part_bounds_sql(std::string_view part_oid) {
  return fmt::format(
      R"(SELECT coalesce(
  (SELECT b
   FROM pg_catalog.pg_get_partition_constraintdef({part}) b
   WHERE pg_catalog.strpos(b, '.') = 0
     OR NOT EXISTS (
       SELECT FROM pg_catalog.pg_namespace n
       WHERE pg_catalog.strpos(b, pg_catalog.quote_ident(n.nspname) || '.') > 0
         AND NOT pg_catalog.has_schema_privilege(n.oid, 'USAGE'))),
  'true') AS bounds)",
      fmt::arg("part", part_oid));
}

std::string page_count_sql(std::string_view oid) {
  return fmt::format(
      "pg_catalog.pg_relation_size({}) / pg_catalog.current_setting('block_size')::bigint", oid);
}

std::string page_range_sql(std::int64_t range_pages) {
  return fmt::format("(ctid::text::pg_catalog.point)[0]::bigint / {}", range_pages);
}

std::string in_pages_sql(std::int64_t first, std::int64_t end) {
  return fmt::format("ctid >= '({},0)'::pg_catalog.tid AND ctid < '({},0)'::pg_catalog.tid", first,
                     end);
}

std::int64_t range_pages_for(std::int64_t pages, std::int64_t ranges_max) {
  std::int64_t range_pages = 1;
  while (range_pages * ranges_max < pages) range_pages *= 2;
  return range_pages;
}

}  // namespace outrider
