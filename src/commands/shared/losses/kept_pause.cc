#include "commands/shared/losses/kept_pause.h"

#include "postgres/client/sql_text.h"
#include "postgres/peers/relay_tables.h"

namespace outrider {

Result<std::optional<bool>> has_kept_pause(SqlSession& session, const std::string& slot) {
  OUTRIDER_TRY(QueryResult rows, session.query("SELECT 1 WHERE " + relay_tables_usable_sql()));
  if (rows.rows.empty()) return std::optional<bool>();
  OUTRIDER_TRY(rows,
               session.query("SELECT 1 FROM outrider.pauses WHERE slot = " + quote_literal(slot)));
  return std::optional<bool>(!rows.rows.empty());
}

Result<> end_kept_pause(SqlSession& session, const std::string& slot) {
  OUTRIDER_TRY(session.query("DELETE FROM outrider.pauses WHERE slot = " + quote_literal(slot)));
  return {};
}

}  // namespace outrider
