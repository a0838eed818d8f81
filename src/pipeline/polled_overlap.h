// Whether two pipelines of a file poll the same table, as far as the file alone shows.
//
// It compares names and wildcard patterns of pipelines whose dsns name the same database. The rest
// is found at the server, by the claims of postgres/polling/polling_claim.h. Errors:
// `configuration`.
#pragma once

#include <list>

#include "outrider/base/result.h"
#include "outrider/config/config.h"
#include "postgres/polling/polling_claim.h"

namespace outrider {

Result<> check_polled_tables_apart(const Config& config);

/// Registers the claims of all polling pipelines, for a command that examines their tables.
std::list<PollingClaim> claim_polled_tables(const Config& config);

}  // namespace outrider
