// Finds the constraints that would refuse polling's mark of a sent row, or its deletion.
//
// The server evaluates each constraint on copies of waiting rows that carry the mark, in a
// read-only transaction. So no row changes and no trigger fires. Calls block.
#pragma once

#include <vector>

#include "postgres/client/sql_session.h"
#include "postgres/polling/polled_table.h"

namespace outrider {

/// Fails if a mark is certain to be refused. Returns a warning for each constraint that may do so.
Result<std::vector<Error>> try_marks(SqlSession& session, const PolledTable& table,
                                     const PollingConfig& polling);

}  // namespace outrider
