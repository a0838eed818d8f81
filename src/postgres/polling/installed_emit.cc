#include "postgres/polling/installed_emit.h"

#include <fmt/core.h>

#include "postgres/client/sql_text.h"

namespace outrider {

Error polling_misses_emitted_rows() {
  return {ErrorKind::configuration,
          "polling never sees a row that outrider.emit() deletes at once, so every such event is "
          "lost",
          fmt::format("{}, or set source.mode: wal", kKeepRowsHint),
          {}};
}

std::string emit_deletes_from_sql(const QualifiedName& table) {
  return fmt::format(
      "SELECT 1 {} AND settings -> 'delete_at_once' = 'true' "
      "AND pg_catalog.strpos(prosrc, pg_catalog.format('INTO %I.%I (', {}, {})) > 0",
      kFromEmitFunctions, quote_literal(table.schema), quote_literal(table.table));
}

}  // namespace outrider
