// Asks the server how it would run the statements of a polling relay.
//
// Nothing is executed, so no row is read or locked and no trigger fires. Calls block.
#pragma once

#include <optional>

#include "postgres/client/sql_session.h"
#include "postgres/polling/polling_sql.h"

namespace outrider {

/// Fails if the server refuses a statement. Returns a warning if a plan reads the sent rows too.
Result<std::optional<Error>> check_poll_plans(SqlSession& session, const PollingSql& sql);

}  // namespace outrider
