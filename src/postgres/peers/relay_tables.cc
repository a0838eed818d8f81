#include "postgres/peers/relay_tables.h"

#include <fmt/core.h>

namespace outrider {
namespace {

std::string all_relay_tables_sql(std::string_view condition) {
  return fmt::format(
      "(SELECT pg_catalog.count(*) FILTER (WHERE {condition}) = 3 "
      "FROM pg_catalog.pg_class c "
      "WHERE c.relnamespace = pg_catalog.to_regnamespace('outrider') "
      "AND c.relname IN ('pauses', 'discards', 'active_relays'))",
      fmt::arg("condition", condition));
}

}  // namespace

std::string relay_tables_installed_sql() { return all_relay_tables_sql("true"); }

std::string relay_tables_usable_sql(std::string_view role) {
  return all_relay_tables_sql(
      fmt::format("NOT pg_catalog.pg_is_in_recovery() "
                  "AND pg_catalog.has_schema_privilege({role}, c.relnamespace, 'USAGE') "
                  "AND pg_catalog.has_table_privilege({role}, c.oid, 'SELECT') "
                  "AND pg_catalog.has_table_privilege({role}, c.oid, 'INSERT')",
                  fmt::arg("role", role)));
}

}  // namespace outrider
