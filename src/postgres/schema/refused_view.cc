#include "postgres/schema/refused_view.h"

#include <fmt/format.h>

#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/table/long_names.h"

namespace outrider {
namespace {

DerivedName refused_view_name(const QualifiedName& table) { return {table, "_dead_letters"}; }

}  // namespace

std::string refused_view_present_sql(const QualifiedName& table) {
  return fmt::format(
      R"(SELECT relname
FROM pg_catalog.pg_class c, (SELECT {known_names}) AS derived(names)
WHERE relnamespace = (SELECT oid FROM pg_catalog.pg_namespace WHERE nspname = {schema})
  AND relname = ANY (names)
  AND (relname = names[1] OR relkind = 'v' AND EXISTS (
    SELECT FROM pg_catalog.pg_rewrite r
    JOIN pg_catalog.pg_depend ON classid = r.tableoid AND objid = r.oid
    JOIN pg_catalog.pg_class t ON t.oid = refobjid
    WHERE ev_class = c.oid AND t.relname = {table} AND t.relnamespace = c.relnamespace)))",
      fmt::arg("known_names", refused_view_name(table).known_names),
      fmt::arg("schema", quote_literal(table.schema)),
      fmt::arg("table", quote_literal(table.table)));
}

InitStatement refused_view_statement(const QualifiedName& table, const std::string& waits) {
  const std::string name = fmt::format("format('%I.%I', {}, {})", quote_literal(table.schema),
                                       refused_view_name(table).name);
  const std::string present = refused_view_present_sql(table);
  return {.part = InitPart::table,
          .purpose = "view of the rows that were refused for good",
          .sql = script_block_sql("outbox_table", {{"view_table", quote_table_name(table)},
                                                   {"view_name", name},
                                                   {"view_waits", waits},
                                                   {"view_present", present}}),
          .present = present};
}

std::string drop_refused_view_sql(const QualifiedName& table) {
  return do_block(fmt::format(
      R"(  EXECUTE (
    SELECT string_agg(format('DROP VIEW IF EXISTS %1$I.%2$I; DROP FUNCTION IF EXISTS '
      '%1$I.%2$I(anyelement), %1$I.%2$I(anyelement, text)', {schema}, relname), '; ')
    FROM ({present} UNION SELECT {name}) AS ours);
)",
      fmt::arg("schema", quote_literal(table.schema)),
      fmt::arg("present", refused_view_present_sql(table)),
      fmt::arg("name", refused_view_name(table).name)));
}

}  // namespace outrider
