// Runs a query whose answer is only advice, and so is not worth a wait.
//
// The call blocks for a few seconds at most. An error gives no rows.
#pragma once

#include <string>

#include "postgres/client/sql_session.h"

namespace outrider {

inline QueryResult brief_look(SqlSession& session, const std::string& sql) {
  const char* const settings =
      R"(SET LOCAL search_path = pg_catalog;
SET LOCAL lock_timeout = '200ms';
SET LOCAL statement_timeout = '5s'; )";
  return session.query(settings + sql).value_or(QueryResult());
}

}  // namespace outrider
