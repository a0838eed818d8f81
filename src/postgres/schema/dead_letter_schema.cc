#include "postgres/schema/dead_letter_schema.h"

#include "core/route/outbox_layout.h"
#include "postgres/client/embedded_sql.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

constexpr char kMayUpdate[] = "attempts, last_failure, retry_after, code, message, last_outcome";

}  // namespace

std::string dead_letter_objects_sql() {
  return without_last_semicolon(sql_file_objects("dead_letters"));
}

// The view is made last.
std::string dead_letter_objects_present_sql() {
  return "SELECT 1 FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = "
         "c.relnamespace WHERE n.nspname = 'outrider' AND c.relname IN ('dead_letters', "
         "'schema_version', 'outbox_dead_letters') HAVING pg_catalog.count(*) = 3";
}

std::string dead_letter_grants_sql(const std::string& role) {
  const std::string to = " TO " + quote_identifier(role);
  return "GRANT USAGE ON SCHEMA outrider" + to + ";\nGRANT SELECT ON outrider.schema_version" + to +
         ";\nGRANT SELECT, INSERT, DELETE, UPDATE (" + kMayUpdate +
         ")\n  ON outrider.dead_letters" + to;
}

std::string dead_letter_grants_present_sql(const std::string& role) {
  const auto may = [](const char* relation, const char* privilege) {
    return " AND pg_catalog.has_table_privilege(r.oid, " + std::string(relation) + ".oid, '" +
           privilege + "')";
  };
  return "SELECT 1 FROM pg_catalog.pg_roles r JOIN pg_catalog.pg_namespace n ON n.nspname = "
         "'outrider' JOIN pg_catalog.pg_class v ON v.relnamespace = n.oid AND v.relname = "
         "'schema_version' JOIN pg_catalog.pg_class d ON d.relnamespace = n.oid AND d.relname = "
         "'dead_letters' WHERE r.rolname = " +
         quote_literal(role) + " AND pg_catalog.has_schema_privilege(r.oid, n.oid, 'USAGE')" +
         may("v", "SELECT") + may("d", "SELECT") + may("d", "INSERT") + may("d", "DELETE") +
         " AND pg_catalog.has_column_privilege(r.oid, d.oid, 'last_outcome', 'UPDATE')";
}

}  // namespace outrider
