// Checks offline that no two pipelines of a configuration file poll the same table.
//
// It compares the table names and wildcard patterns of pipelines whose DSNs name the same database.
// Other overlaps need the server; see postgres/polling/polling_claim.h. Errors: `configuration`.
#pragma once

#include <list>

#include "base/result.h"
#include "config/config.h"
#include "postgres/polling/polling_claim.h"

namespace outrider {

Result<> check_polled_tables_apart(const Config& config);

/// Registers each polling pipeline's tables in this process, so that the database checks of
/// `doctor` and `check-config` can detect two pipelines that poll the same table.
std::list<PollingClaim> claim_polled_tables(const Config& config);

}  // namespace outrider
