#include "postgres/peers/relay_tables.h"

#include <fmt/core.h>

#include <vector>

#include "base/text.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

std::string all_relay_tables_sql(const std::vector<std::string>& tables,
                                 std::string_view condition) {
  return fmt::format(
      "(SELECT pg_catalog.count(*) FILTER (WHERE {condition}) = {count} "
      "FROM pg_catalog.pg_class c "
      "WHERE c.relnamespace = pg_catalog.to_regnamespace('outrider') "
      "AND c.relname IN ({tables}))",
      fmt::arg("condition", condition), fmt::arg("count", tables.size()),
      fmt::arg("tables", join(tables, ", ", quote_literal)));
}

std::string writes_relay_table_sql(std::string_view role) {
  return fmt::format(
      "NOT pg_catalog.pg_is_in_recovery() "
      "AND pg_catalog.has_schema_privilege({role}, c.relnamespace, 'USAGE') "
      "AND pg_catalog.has_table_privilege({role}, c.oid, 'SELECT') "
      "AND pg_catalog.has_table_privilege({role}, c.oid, 'INSERT')",
      fmt::arg("role", role));
}

}  // namespace

std::string relay_tables_installed_sql() {
  return all_relay_tables_sql({"pauses", "discards", "active_relays", "requests", "owners"},
                              "c.relname <> 'discards' OR EXISTS (SELECT FROM "
                              "pg_catalog.pg_attribute WHERE attrelid = c.oid "
                              "AND attname = 'sent_at')");
}

std::string relay_tables_usable_sql(std::string_view role) {
  return all_relay_tables_sql({"pauses", "discards", "active_relays"},
                              writes_relay_table_sql(role));
}

std::string owners_usable_sql(std::string_view role) {
  return all_relay_tables_sql({"owners"}, writes_relay_table_sql(role));
}

std::string owners_kept_sql(const SourceConfig& source) {
  return fmt::format("({} AND NOT EXISTS ({}))", owners_usable_sql(), receipt_carriers_sql(source));
}

std::string requests_usable_sql(std::string_view role) {
  return all_relay_tables_sql({"requests"}, writes_relay_table_sql(role));
}

std::string requests_kept_sql(const SourceConfig& source) {
  return fmt::format("({} AND NOT EXISTS ({}))", requests_usable_sql(),
                     receipt_carriers_sql(source));
}

std::string release_owner_sql(std::string_view kind, const std::string& name) {
  return fmt::format(
      "INSERT INTO outrider.owners VALUES ('{}', {}) "
      "ON CONFLICT (kind, name) DO UPDATE SET profile = NULL",
      kind, quote_literal(name));
}

std::string receipt_carriers_sql(const SourceConfig& source) {
  return fmt::format(
      R"(SELECT p.pubname FROM pg_catalog.pg_publication p
  WHERE (p.puballtables OR EXISTS (
      SELECT FROM pg_catalog.pg_depend a JOIN pg_catalog.pg_depend b USING (classid, objid)
      JOIN pg_catalog.pg_namespace n ON n.tableoid = b.refclassid AND n.oid = b.refobjid
      WHERE a.refclassid = p.tableoid AND a.refobjid = p.oid AND n.nspname = 'outrider'))
    AND (p.pubname <> {publication} OR EXISTS (
      SELECT FROM pg_catalog.pg_replication_slots WHERE database = pg_catalog.current_database()
      AND plugin = 'pgoutput' AND NOT temporary AND slot_name <> {slot})))",
      fmt::arg("publication", quote_literal(source.publication)),
      fmt::arg("slot", quote_literal(source.slot)));
}

}  // namespace outrider
