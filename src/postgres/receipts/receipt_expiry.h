// The statements that limit the receipts of tables which row-level security hides from the relay.
//
// Receipts normally go when a sweep finds their rows gone, but such a table cannot be swept. So its
// receipts expire by age. A row that outlives its receipt looks unsent, and so is kept and may be
// reported. The floor passes it, so that it is never sent again unasked. Pure.
#pragma once

#include <string>
#include <vector>

#include "postgres/receipts/receipt_registry.h"

namespace outrider {

/// Ends with a semicolon, or is empty if all tables with receipts can be read.
std::string expire_receipts_sql(const std::vector<CandidateTable>& tables,
                                const std::vector<RegisteredTable>& registered);

}  // namespace outrider
