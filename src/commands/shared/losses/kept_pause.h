// Reads and ends the pause of `pause --keep` without a relay.
//
// Blocks; errors are those of the session.
#pragma once

#include <optional>
#include <string>

#include "postgres/client/sql_session.h"

namespace outrider {

/// Nothing if the session's role cannot use the table of pauses.
Result<std::optional<bool>> has_kept_pause(SqlSession& session, const std::string& slot);

Result<> end_kept_pause(SqlSession& session, const std::string& slot);

}  // namespace outrider
