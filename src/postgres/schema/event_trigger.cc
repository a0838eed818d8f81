#include "postgres/schema/event_trigger.h"

#include "postgres/client/sql_text.h"
#include "postgres/schema/embedded_sql.h"

namespace outrider {
namespace {

constexpr char kWatchedColumns[] = "slot, schema_name, table_name, publication";

std::string watched_values(const SourceConfig& source, const std::vector<QualifiedName>& tables) {
  std::vector<std::string> rows;
  rows.reserve(tables.size());
  for (const QualifiedName& table : tables) {
    rows.push_back("(" + quote_literal(source.slot) + ", " + quote_literal(table.schema) + ", " +
                   quote_literal(table.table) + ", " + quote_literal(source.publication) + ")");
  }
  return "VALUES " + join(rows, ", ");
}

/// A query cannot name a table that may be missing, so a block tests `condition` first.
std::string select_if_installed(const std::string& columns, const std::string& condition) {
  const std::string block = std::string("BEGIN IF EXISTS (SELECT ") + kEventTriggerRow +
                            ") AND pg_catalog.to_regclass('outrider_ddl.watched') IS NOT NULL "
                            "THEN PERFORM pg_catalog.set_config('outrider.found', (" +
                            condition + ")::text, true); END IF; END";
  return "DO " + quote_literal(block) + "; SELECT " + columns + " " + kEventTriggerRow +
         " AND pg_catalog.current_setting('outrider.found', true) = 'true'";
}

}  // namespace

// Managed services give this right to roles of their own, so it is tried rather than predicted.
std::string install_event_trigger_body(const SourceConfig& source,
                                       const std::vector<QualifiedName>& tables) {
  return "  SET LOCAL client_min_messages = warning;\n  EXECUTE $objects$\n" +
         std::string(sql_file_objects("event_trigger")) +
         "$objects$;\n  INSERT INTO outrider_ddl.watched (" + kWatchedColumns + ")\n  " +
         watched_values(source, tables) +
         " ON CONFLICT DO NOTHING;\n  PERFORM outrider_ddl.resume(" + quote_literal(source.slot) +
         ");\nEXCEPTION WHEN insufficient_privilege OR feature_not_supported THEN\n"
         "  RAISE WARNING 'the optional event trigger was not installed: %', SQLERRM;\n";
}

std::string event_trigger_watches_sql(const SourceConfig& source,
                                      const std::vector<QualifiedName>& tables) {
  return select_if_installed("1", "NOT EXISTS (" + watched_values(source, tables) +
                                      " EXCEPT SELECT " + kWatchedColumns +
                                      " FROM outrider_ddl.watched)") +
         " AND e.evtenabled = 'A'";
}

std::string event_trigger_serves_sql(const std::string& slot) {
  return select_if_installed(
      "pg_catalog.pg_has_role(en.nspowner, 'USAGE') AS may_remove",
      "EXISTS (SELECT FROM outrider_ddl.watched WHERE slot = " + quote_literal(slot) + ")");
}

std::string remove_event_trigger_sql(const std::string& slot) {
  return "WITH gone AS (DELETE FROM outrider_ddl.watched WHERE slot = " + quote_literal(slot) +
         " RETURNING id) DELETE FROM outrider_ddl.log WHERE watched IN (SELECT id FROM gone); "
         "DO $$ BEGIN IF NOT EXISTS (SELECT FROM outrider_ddl.watched) THEN "
         "DROP SCHEMA outrider_ddl CASCADE; END IF; END $$";
}

}  // namespace outrider
