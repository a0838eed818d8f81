// Chooses the column by which a polled table's rows leave, and says if it can reorder a key. Pure.
#pragma once

#include <optional>

#include "postgres/polling/polled_table.h"

namespace outrider {

/// Sets the table's `time`, `order` and `serial`. Its marks must be known.
Result<> choose_polled_order(PolledTable& polled, const PipelineConfig& pipeline);

/// Fails if the order comes from a sequence with a cache, unless the user has named its column.
Result<> check_polled_order(const PolledTable& table, const PollingConfig& polling);

std::optional<Error> polled_order_warning(const PolledTable& table, const PollingConfig& polling);

}  // namespace outrider
