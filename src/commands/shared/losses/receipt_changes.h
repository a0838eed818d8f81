// Restarts or ends a pipeline's receipts where something other than its relay sends its rows.
//
// Without that, such rows would be reported as missing. These do nothing if the pipeline is not
// registered or the role may not change receipts. Blocks; errors are those of the session.
#pragma once

#include <string>

#include "postgres/client/sql_session.h"

namespace outrider {

/// The rows that exist at the relay's next start will count as older than the receipts.
Result<> restart_receipts(SqlSession& session, const std::string& slot);

/// The same, but only if the slot has moved beyond the receipts.
Result<> restart_stale_receipts(SqlSession& session, const std::string& slot);

/// Returns whether the pipeline had receipts.
Result<bool> end_receipts(SqlSession& session, const std::string& slot);

}  // namespace outrider
