#include "postgres/schema/refused_view.h"

#include <fmt/format.h>

#include "core/route/outbox_layout.h"
#include "postgres/client/embedded_sql.h"
#include "postgres/client/sql_text.h"

namespace outrider {

InitStatement refused_view_statement(const QualifiedName& table, const std::string& waits) {
  const QualifiedName view = refused_view(table);
  const std::string present = relation_present(view.schema, view.table);
  return {.part = InitPart::table,
          .purpose = "view of the rows that were refused for good",
          .sql = {},
          .present = present,
          .script = sql_file_objects("outbox_table"),
          .variables = {{"view_table", quote_table_name(table)},
                        {"view", quote_table_name(view)},
                        {"view_waits", waits},
                        {"view_present", present}}};
}

std::string drop_refused_view_sql(const QualifiedName& table) {
  return fmt::format(
      "DROP VIEW IF EXISTS {0}; DROP FUNCTION IF EXISTS {0}(anyelement), {0}(anyelement, text)",
      quote_table_name(refused_view(table)));
}

}  // namespace outrider
