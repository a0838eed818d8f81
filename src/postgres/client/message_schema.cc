#include "postgres/client/message_schema.h"

#include "postgres/client/embedded_sql.h"

namespace outrider {

std::string message_functions_sql() {
  // A psql variable, which the file sets by what the server has.
  constexpr std::string_view kNewId = ":new_id";
  std::string sql = without_last_semicolon(sql_file_objects("messages"));
  return sql.replace(sql.find(kNewId), kNewId.size(), "gen_random_uuid()");
}

std::string message_functions_present_sql() {
  return "SELECT 1 FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_namespace n ON n.oid = "
         "p.pronamespace WHERE n.nspname = 'outrider' AND p.proname IN ('emit_message', "
         "'annotate') HAVING pg_catalog.count(DISTINCT p.proname) = 2";
}

std::string drop_message_functions_sql() {
  return "DO $$ BEGIN EXECUTE (SELECT coalesce('DROP FUNCTION ' || pg_catalog.string_agg("
         "oid::pg_catalog.regprocedure::text, ', '), '') FROM pg_catalog.pg_proc WHERE proname IN "
         "('emit_message', 'annotate') AND pronamespace = pg_catalog.to_regnamespace('outrider')); "
         "END $$";
}

}  // namespace outrider
