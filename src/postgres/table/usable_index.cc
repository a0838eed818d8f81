#include "postgres/table/usable_index.h"

#include <fmt/core.h>

#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"

namespace outrider {

// Printing an index's definition locks its table, so OFFSET 0 keeps the caller's conditions away
// from the indexes of other tables.
std::string usable_indexes_sql(std::string_view oid) {
  return fmt::format(
      "(SELECT * "
      "FROM pg_catalog.pg_index "
      "WHERE indrelid = {table} "
      "AND indisvalid "
      "AND pg_catalog.pg_indexam_has_property("
      "(SELECT relam FROM pg_catalog.pg_class WHERE oid = indexrelid), 'can_order') "
      "OFFSET 0) i",
      fmt::arg("table", oid));
}

std::string index_begins_with_sql(const std::string& column) {
  return fmt::format(
      "(i.indkey[0], i.indcollation[0]) = ("
      "SELECT attnum, attcollation "
      "FROM pg_catalog.pg_attribute "
      "WHERE attrelid = i.indrelid AND attname = {column})",
      fmt::arg("column", quote_literal(column)));
}

// PostgreSQL cannot build the index of a partitioned table concurrently.
std::string advised_index_sql(const QualifiedName& table, bool partitioned,
                              const std::string& definition) {
  const std::string target = fmt::format("ON {} {}", quote_table_name(table), definition);
  return partitioned ? "CREATE INDEX " + target + " /* blocks inserts until it is built */"
                     : "CREATE INDEX CONCURRENTLY " + target;
}

}  // namespace outrider
