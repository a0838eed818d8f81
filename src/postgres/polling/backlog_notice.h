// Tells the user of `init` what polling will send of the rows that a table already has.
//
// The call blocks for a few seconds at most. If the rows cannot be counted, the notice says so.
#pragma once

#include <optional>

#include "postgres/client/sql_session.h"
#include "postgres/polling/polled_table.h"

namespace outrider {

/// Returns nothing if no row waits.
std::optional<Error> backlog_notice(SqlSession& session, const PolledTable& table,
                                    const PipelineConfig& pipeline);

}  // namespace outrider
