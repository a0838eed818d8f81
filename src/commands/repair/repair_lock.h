// The advisory lock that lets only one repair at a time work on a slot.
//
// Two repairs would each send the rows that both have found. The lock ends with its session.
// Blocks; errors are those of the session, or name the repair that holds the lock.
#pragma once

#include <chrono>
#include <string>

#include "commands/shared/terminal/activity.h"
#include "postgres/client/sql_session.h"

namespace outrider {

/// Waits for `patience` if another repair holds the lock. Takes it only if `keeps`. A pooled
/// session then stays in the transaction that holds the lock, and is of no other use.
Result<> await_repair_lock(SqlSession& session, const std::string& slot, bool keeps,
                           verify::Activity& activity, std::chrono::seconds patience);

}  // namespace outrider
