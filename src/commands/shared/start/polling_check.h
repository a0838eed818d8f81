// Checks whether the outbox tables can be polled, using the same queries and rules as the relay.
//
// Blocks, and changes nothing.
#pragma once

#include <optional>

#include "base/result.h"
#include "config/config.h"
#include "postgres/client/sql_session.h"

namespace outrider {

/// Each is the findings of all tables, joined into one.
struct PollingFindings {
  std::optional<Error> fault;
  std::optional<Error> warning;
};

/// Fails only if the tables or the slot cannot be looked up.
Result<PollingFindings> find_polling_faults(SqlSession& session, const PipelineConfig& pipeline);

}  // namespace outrider
