#include "postgres/schema/refused_view.h"

#include <fmt/format.h>

#include "outrider/route/outbox_layout.h"
#include "postgres/client/embedded_sql.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

/// The condition that the relation `c` is the plain view, as an earlier release left it.
constexpr char kIsPlainView[] = R"(CASE WHEN c.relkind = 'v' AND c.relname = {} THEN
  pg_get_viewdef(c.oid) ~ '^[^(]* WHERE .*retry_after = ''infinity''[^'']*$'
  AND pg_get_viewdef(c.oid) !~ ' AS ' AND c.reloptions IS NULL
  AND NOT EXISTS (SELECT FROM pg_catalog.pg_attribute WHERE attrelid = c.oid AND attacl <> '{{}}')
  AND NOT EXISTS (SELECT FROM pg_catalog.pg_depend WHERE refobjid IN (c.oid, c.reltype)
    AND refclassid IN ('pg_class'::regclass, 'pg_type'::regclass)
    GROUP BY classid, objid HAVING bool_and(deptype <> 'i')) END)";

}  // namespace

InitStatement refused_view_statement(const QualifiedName& table, const std::string& waits) {
  const QualifiedName view = refused_view(table);
  const std::string exists = relation_present(view.schema, view.table);
  const std::string present = fmt::format("{} AND {} IS NOT TRUE", exists,
                                          fmt::format(kIsPlainView, quote_literal(view.table)));
  return {.part = InitPart::table,
          .purpose = "view of the rows that were refused for good",
          .sql = {},
          .present = present,
          .script = sql_file_objects("outbox_table"),
          .variables = {{"view_table", quote_table_name(table)},
                        {"view", quote_table_name(view)},
                        {"view_waits", waits},
                        {"view_present", present}},
          .installed = exists};
}

std::string drop_refused_view_sql(const QualifiedName& table) {
  return fmt::format(
      "DROP VIEW IF EXISTS {0}; DROP FUNCTION IF EXISTS {0}(anyelement), {0}(anyelement, text)",
      quote_table_name(refused_view(table)));
}

}  // namespace outrider
